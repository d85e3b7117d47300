//! The keys by which a search rules out row groups. A period index (`block::period_index`) has those of many row groups.
//! Each row group also has a table of its own keys, with fewer bits, that tells in which eighths of its pages they are.
//!
//! LogQL matches substrings, so a text has a key whenever a part of it does. There are three rules:
//!
//! 1. Each *token* has a key. A search uses it if it shows where the token begins and ends.
//! 2. Numbers that are joined by full stops have keys, so that versions, addresses and networks are found in any place.
//! 3. Each suffix of a *name* is a key, and keys with the same beginning are neighbours. Any part of a name is then one
//!    range of keys.
//!
//! The last rule would cost too much for random ids. If a row group has too many names of one form, these are *bulk*
//! names, and *markers* record only their lengths and characters. A search keeps the row groups in which, by their
//! markers, its text could be a part of a bulk name. Ids with all letters could contain any word, so the table of a row
//! group also has their few *syllables*: the parts that could be spoken.
//!
//! `terms` divides texts, `keys` defines the keys, `collector` finds those of a row group, `query` turns a search into a
//! condition on them, and `table` stores them with the row group.

mod collector;
mod keys;
mod query;
mod stripes;
mod table;
mod terms;
mod typed_keys;

pub use collector::KeyCollector;
pub use keys::{FINGERPRINT_KEYS, HAS_ALL_SYLLABLES, HAS_COLORS, KeyScope, MARKS_COLORS, UNINDEXED};
pub use query::{period_query, query_for_syllables, query_for_text, required_texts};
pub use stripes::Stripes;
pub use table::{KeyTable, encode_key_table};
pub use typed_keys::TypedKeys;

/// The kind of the period indexes of logs in the catalog. Other keys need another name.
pub const LOG_INDEX_KIND: &str = "index3";
/// Indexes of these kinds are not read. They are removed once their sources have one of today's kind.
pub const REPLACED_LOG_INDEX_KINDS: [&str; 2] = ["index2", block::period_index::PERIOD_INDEX_KIND];

#[cfg(test)]
mod tests;
