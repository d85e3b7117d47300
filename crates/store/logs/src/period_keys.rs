//! The keys of log lines in a period index (`block::period_index`).
//!
//! Among a million row groups, grams rule out too little: those of a rare package name are all common. So each suffix
//! of a *name* is a key, and keys with the same beginning are neighbours. Any part of a name is then one range of keys.
//!
//! That would cost too much for random ids. If a row group has too many names of one form, these are *bulk* names. They
//! have keys only for whole words, and *markers* record their lengths and characters. A search keeps the row groups in
//! which, by their markers, its text could be a part of a bulk name.
//!
//! `keys` defines the keys, `collector` finds those of a row group, and `query` turns a search into a condition on them.

mod collector;
mod keys;
mod query;

pub use collector::period_keys;
pub use query::period_query;

#[cfg(test)]
mod tests;
