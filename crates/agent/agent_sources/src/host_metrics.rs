//! Metrics of a Linux host, under the names and labels of Prometheus's node exporter.
//!
//! - [`HostMetrics`] has the settings, and starts the task.
//! - `collection` runs all `collectors` once an interval, and marks the series that have ended.
//! - A collector reads `host_files` into a `sample_set`. `mount_prober` keeps a hung file system from blocking it.
//! - `dbus` and `kernel_clock` get what is in no file.

mod collection;
mod collectors;
mod dbus;
mod host_files;
mod kernel_clock;
mod mount_prober;
mod sample_set;
mod settings;

pub use settings::HostMetrics;

#[cfg(test)]
mod tests;
