//! The names under which queries read what is left of damaged objects.
//!
//! All caches have the name of an object in their keys. An alias therefore finds none of the bytes that failed, and its
//! results never count as those of the whole object. Other queriers refuse it, so it is evaluated locally.

/// No name of an object has it.
const SEPARATOR: char = '#';

pub fn new_alias(name: &str, serial: u64) -> String {
    format!("{name}{SEPARATOR}{serial}")
}

pub fn is_alias(name: &str) -> bool {
    name.contains(SEPARATOR)
}

/// Returns the name in the bucket. Other names than aliases stay as they are.
pub fn stored_name(name: &str) -> &str {
    name.split_once(SEPARATOR).map_or(name, |(stored, _)| stored)
}
