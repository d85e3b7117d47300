//! The agent's queue on disk, and the delivery of what is in it.
//!
//! A source hands finished request bodies and its new positions to the [`Outbox`] as one [`OutboxCommit`]. Both become
//! durable together, and only then is a body sent. After a crash, a source therefore continues exactly behind the
//! bodies that exist, and a body that was in flight is sent again with the same bytes, which Ouro stores once.
//!
//! - `body` and `destination` say what is sent, and where.
//! - `queue_table` has one queue for each destination, tenant and format, so that each backs off alone.
//! - `disk_log` stores all queues and positions in one journal, and `writer` is the thread that owns it.
//! - `delivery` empties a queue. `reply` classifies answers, and `split` halves a body that is too large.

mod body;
mod delivery;
mod destination;
mod disk_log;
mod outbox;
mod queue_table;
mod reply;
mod split;
mod writer;

pub use body::{BodyFormat, MAX_BODY_BYTES, OutboxCommit, OverflowPolicy, QueueKey, RequestBody, RequestEncoding};
pub use destination::{Destination, DestinationUrl};
pub use outbox::{DEFAULT_MAX_SIZE, MIN_MAX_SIZE, Outbox, OutboxError};
pub use queue_table::QueueReport;
