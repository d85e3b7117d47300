//! Answers queries from the stored parts of traces. How spans are divided among parts and row groups changes no answer.
//!
//! The modules are layers, listed here from the top. Each uses only those below it; a test checks that.
//!
//! - `tags` lists the names and values of attributes.
//! - `search` finds the newest traces that match a query, alone or with other queriers, or the slowest.
//! - `lookup` finds a trace by its id.
//! - `visit` passes all matching spans or all traces of a range to a visitor.
//! - `scan` reads row groups in parallel, and joins the fragments of traces.
//! - `source` is the interface to the querier, which finds the parts.
//! - `part` opens row groups without their hidden and repeated spans, and looks up traces in the trace index.
//! - `cache` holds decoded columns and trace indexes for the next query.
//! - `budget` and `error` are used by all.
//!
//! All times are Unix nanoseconds, and all calls block.

mod budget;
mod cache;
mod error;
mod lookup;
mod part;
mod scan;
mod search;
mod source;
mod tags;
mod visit;

pub use budget::TraceBudget;
pub use cache::{FoundRepeats, TraceCache};
pub use error::{column_error, traceql_error};
pub use lookup::{FoundTrace, TraceSpanFilter, find_trace};
pub use part::repeats::hide_repeats;
pub use part::{TracePart, TracePartScope};
pub use scan::part_set::TraceScanStats;
pub use search::shared::{evaluate_search_task, search_with_peers};
pub use search::trace_match::{MatchedSpan, MatchedSpanset, RootSpan, ServiceSpanCounts, TraceMatch, TraceSummary};
pub use search::{TraceSearchOptions, TraceSearchResult, search, search_slowest};
pub use source::{TraceJoinLimits, TracePeers, TraceSource};
pub use tags::values::{TagValue, tag_values};
pub use tags::{TagOptions, tag_names};
pub use visit::shared::{VisitShare, share_part_matches, share_whole_matches};
pub use visit::{visit_matches, visit_part_matches, visit_rare_matches, visit_traces, visit_whole_matches};
