//! Metrics of the host, under node exporter's names.
