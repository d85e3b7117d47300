//! Logs are written and rotated, and a follower must yield exactly their text.

mod rotations;
mod story;
mod traps;
