//! The stages of `loki.process`.
