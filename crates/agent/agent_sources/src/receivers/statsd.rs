//! StatsD and DogStatsD.
//!
//! The `task` reads `sockets`. A datagram waits in `held_datagrams` until its pod is known. Then the `aggregator` has
//! each `line` parsed, gives it `series_labels`, and adds it to a `series` in its tenant's `series_table`.

mod aggregator;
mod held_datagrams;
mod histogram;
mod line;
mod series;
mod series_labels;
mod series_table;
mod settings;
mod sockets;
mod task;

pub use aggregator::aggregate_datagram;
pub use settings::StatsdReceiver;

#[cfg(test)]
mod tests;
