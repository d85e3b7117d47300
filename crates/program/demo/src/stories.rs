//! What a visitor can discover.
//!
//! - In the rows: `lost_variable`, `repeated_query` and `suspicious_package`. Each begins shortly before the start, and
//!   never ends. Its suggestion on Home has a fixed start time, so it still shows the beginning hours later.
//! - Created through the API: `alert`, `dashboard`, `services`, `status_page` and `report`.

pub mod alert;
pub mod dashboard;
pub mod lost_variable;
pub mod repeated_query;
pub mod report;
pub mod services;
pub mod status_page;
pub mod suspicious_package;
