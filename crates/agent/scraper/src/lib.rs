//! Scrapes metrics as Prometheus does.
