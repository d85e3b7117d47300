//! Formats what commands print: tables for people, JSON for scripts.

pub mod json_output;
pub mod table;
pub mod time_range;

/// Prints the warnings of a response to standard error.
pub fn print_warnings(warnings: &[String]) {
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
}
