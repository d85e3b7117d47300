//! Groups with `exact: true`. Queriers count their rules, so a ruler only reports them and shows their status.
//!
//! `reporter` compares the rules with the catalog, `report_plan` decides what to report, and `status` fetches and words
//! how far each rule is counted.

mod report_plan;
pub mod reporter;
pub mod status;
