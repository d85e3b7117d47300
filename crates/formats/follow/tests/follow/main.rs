//! Logs are written and rotated, and a follower must yield exactly their text.

mod model;
mod model_agent;
mod rotations;
mod story;
mod traps;
