//! The tests of what this crate offers to others, in one program.

mod bit_flips;
mod deleted_rows;
mod derived_kinds;
mod duplicates;
mod older;
mod rebuild;
mod undecodable;
