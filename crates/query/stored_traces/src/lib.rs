//! Queries over the stored parts of traces.
