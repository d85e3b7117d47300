//! Tests the responses to agents and the batches that reach the shards, with requests to the router and shards that
//! record.

#[path = "push/agent.rs"]
mod agent;
#[path = "push/compression.rs"]
mod compression;
#[path = "push/equal_lines.rs"]
mod equal_lines;
#[path = "push/gather.rs"]
mod gather;
#[path = "push/lines.rs"]
mod lines;
#[path = "push/logs.rs"]
mod logs;
#[path = "push/metrics.rs"]
mod metrics;
#[path = "push/otlp.rs"]
mod otlp;
#[path = "push/parts.rs"]
mod parts;
#[path = "push/relabel.rs"]
mod relabel;
#[path = "push/retention.rs"]
mod retention;
#[path = "push/shards.rs"]
mod shards;
#[path = "push/times.rs"]
mod times;
#[path = "push/traces.rs"]
mod traces;
