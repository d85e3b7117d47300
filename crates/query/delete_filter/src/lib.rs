//! Determines the rows that delete requests and shorter retentions select, with the parsers of the query languages.
//!
//! Queriers hide these rows and the compactor removes them. Both use [`HiddenRows`] or [`HiddenSpans`], so the
//! removed rows are exactly the hidden ones.

mod error;
mod hidden_rows;
mod hidden_spans;
mod retention;
mod selector;

pub use error::SelectorError;
pub use hidden_rows::{HiddenRowFinder, HiddenRows};
pub use hidden_spans::{HiddenSpans, check_span_selector};
pub use retention::expired_requests;
pub use selector::{DeleteSelector, check_new_selector, parse_matchers};
