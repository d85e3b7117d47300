//! The tests of what this crate offers to others, in one program.

mod objects;
mod s3;
