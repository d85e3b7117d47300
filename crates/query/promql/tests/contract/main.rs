//! The tests of what this crate offers to others, in one program.

mod agreement;
mod cancellation;
mod conformance;
mod details;
mod evaluate;
mod notation;
mod parser;
mod sliced;
mod texts;
