//! The agent's queue on disk, and the delivery of what is in it.
//!
//! A source hands finished request bodies and its new positions to the [`Outbox`] as one [`OutboxCommit`]. Both become
//! durable together, and only then is a body sent. After a crash, a source therefore continues exactly behind the
//! bodies that exist, and a body that was in flight is sent again with the same bytes, which Ouro stores once.
//!
//! - `body` and `destination` say what is sent, and where.
//! - `queue_table` has one queue for each destination, tenant and format, so that each backs off alone.
//! - `state` has the queues, the positions, and the commits that are not on disk yet.
//! - `intake` is the thread that takes commits. It waits for `writer`, the thread that owns the `disk_log`.
//! - `delivery` empties a queue through a `store_client`. `reply` classifies answers, and `split` halves a body.
//!
//! While the disk fails, bodies are sent from memory. A position is then saved only once the bodies before it are sent.

mod body;
mod delivery;
mod destination;
mod disk_log;
mod handle;
mod intake;
mod log_entry;
mod queue_table;
mod reply;
mod split;
mod state;
mod store_client;
mod writer;

pub use body::{BodyFormat, MAX_BODY_BYTES, OutboxCommit, OverflowPolicy, QueueKey, RequestBody, RequestEncoding};
pub use destination::{Destination, DestinationUrl};
pub use handle::{DEFAULT_MAX_SIZE, MIN_MAX_SIZE, Outbox, OutboxError};
pub use queue_table::QueueReport;
pub use state::QueueDiskReport;
