//! Finds out exactly which lines a Loki has, for `import` and `compare`.
//!
//! `batches` collects the lines of pages into ranges that Loki can count. `audit` explains a count that differs.

mod audit;
mod batches;
mod line;
mod selection;

pub use audit::audit_batch;
pub use batches::{CountableBatch, LineBatcher, widen_to_milliseconds};
pub use line::{OBSERVED_TIME, ReturnedLine, SHARD_LABELS, normalize_text};
