//! The tests of what this crate offers to others, in one program.

mod agreement;
mod cancellation;
mod conformance;
mod imperfect_lines;
mod memory;
mod no_panic;
mod queries;
mod texts;
