//! What all sources of the agent stand on. A module uses only those listed below it.
//!
//! - [`context`] is what a running source is given.
//! - [`outbox`] queues their rows on disk and delivers them.
//! - [`config`] reads their jobs from files.
//! - [`status`] has the state of each source.

pub mod config;
pub mod context;
pub mod outbox;
pub mod status;
