//! What all sources of the agent stand on.
//!
//! - [`config`] reads their jobs from files.
//! - [`context`] is what a running source is given.
//! - [`outbox`] queues their rows on disk and delivers them.
//! - [`status`] has the state of each source.

pub mod config;
pub mod context;
pub mod outbox;
pub mod status;
