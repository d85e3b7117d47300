//! Spans inside the store.
