//! Runs the plans of `log_plan`, on this querier's threads and on other queriers. From the top:
//!
//! - `scan` runs a scan, and `search` a search.
//! - `batch_scheduler` shares a long search, which `search_queue` cuts into batches.
//! - `served_request` turns the request of another querier into a plan, and runs that.
//! - `peer_request` turns units into requests.
//! - `row_run` reads the units of one thread, and `ordered_pages` the objects of a search.
//! - `read_observers` count and describe what was read.

mod batch_scheduler;
mod ordered_pages;
pub mod peer_request;
pub mod read_observers;
mod row_run;
pub mod scan;
pub mod search;
mod search_queue;
pub mod served_request;
