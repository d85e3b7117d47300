//! Formats what commands print: tables for people, JSON for scripts.

pub mod json_output;
pub mod table;
pub mod terminal;
pub mod time_range;
