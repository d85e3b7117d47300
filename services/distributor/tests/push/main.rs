//! Tests the responses to agents and the batches that reach the shards, with requests to the router and shards that
//! record.

mod agent;
mod compression;
mod equal_lines;
mod gather;
mod lines;
mod logs;
mod metrics;
mod otlp;
mod overload;
mod parts;
mod redaction;
mod relabel;
mod retention;
mod sentry_items;
mod shards;
mod spread;
mod times;
mod traces;
mod verdicts;
