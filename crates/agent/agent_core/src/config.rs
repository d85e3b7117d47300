//! Reads the agent's YAML files: its own, Promtail's and Prometheus's.
//!
//! A [`ConfigFile`] is a tree with line numbers. Each source reads its keys through a [`ConfigValue`], which records
//! mistakes instead of returning them, so that one run reports them all. A key that nobody has read is reported as
//! unsupported. Scalars stay texts until they are read, so `regex: true` is the text `true`.
//!
//! The sections that many jobs share are here too: relabeling rules, and the keys of a connection.

mod connection;
mod envsubst;
mod file;
mod finding;
mod node;
mod positions;
mod relabel;
mod value;
mod variables;

pub use file::{ConfigFile, ConfigProvenance};
pub use finding::{ConfigFinding, FindingLevel};
pub use positions::{ForeignPosition, read_foreign_positions};
pub use value::ConfigValue;
pub use variables::expand_variables;

#[cfg(test)]
mod tests;
