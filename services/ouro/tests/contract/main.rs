//! The tests of what this crate offers to others, in one program.

mod output;
mod push;
mod settings;
