//! What the agent knows about its own work: the state of each file, target and listener, and the rows that it lost.
//!
//! A source registers a [`SourceStatus`] on the [`StatusBoard`] for as long as it exists. The status page, `/metrics`
//! and the reports to tenants read the board.

mod board;
mod source;

pub use board::{LossCount, StatusBoard};
pub use source::{SourceFailure, SourceReport, SourceStatus};
