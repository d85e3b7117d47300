//! What a visitor can discover.
//!
//! - In the rows: `lost_variable`, `repeated_query` and `suspicious_package`. Each begins shortly before the start, and
//!   never ends. Its suggestion on Home has a fixed start time, so it still shows the beginning hours later.
//! - In files: `projects`, with the `alert` and the `status_page`.
//! - Created through the API: `report`.

pub mod alert;
pub mod lost_variable;
pub mod projects;
pub mod repeated_query;
pub mod report;
pub mod status_page;
pub mod suspicious_package;
