//! Parses what exporters serve: Prometheus's text format, OpenMetrics and protobuf.
