//! Follows a log file as it grows and is rotated.
