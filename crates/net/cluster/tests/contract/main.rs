//! The tests of what this crate offers to others, in one program.

mod invalid_packets;
mod membership;
mod simulation;
