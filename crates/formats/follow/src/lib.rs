//! Follows a log file as it grows and is rotated.

pub mod log_file;
pub mod rotation;
