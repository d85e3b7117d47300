//! Counts of spans and of calls between services.
