//! Promtail's jobs and pipeline stages.
