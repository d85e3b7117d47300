//! The index of what people search in a row group: parts of words in any case, ids and addresses.
//!
//! It tells in which eighths of the pages, called *stripes*, a text may be. LogQL matches substrings, so each key is
//! chosen such that a text has it whenever a part of that text does. `terms` and `short_ids` define the keys,
//! `builder` collects those of a row group, and `lookup` turns a search into a test of keys.

mod builder;
mod lookup;
mod short_ids;
mod terms;

pub use builder::{SearchIndexBuilder, resolve_escapes};
pub use lookup::{IndexAccess, KeyTest};
pub use short_ids::letters_of_ids;
pub use terms::{IndexContents, IndexKey, KeyKind, TextTerm, WORD_BYTES, fold_case, read_address, visit_terms};

const STRIPES: usize = 8;

fn stripe_of(page: usize, pages: usize) -> usize {
    page * STRIPES / pages
}

#[cfg(test)]
mod tests;
