//! Receives OTLP and StatsD from applications.
