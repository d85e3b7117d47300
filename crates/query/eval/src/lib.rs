//! What PromQL and LogQL have in common: the interfaces to stored rows, operators, memory limits and results.
//!
//! This crate does no I/O and has no tokio. An engine is a function of a source, a query and times.
//!
//! In the order in which data pass through them:
//! - [`source`] has the interfaces from which engines read series and log lines;
//! - [`tenant_label`] tells the rows of several tenants apart;
//! - [`mod@column`] holds a series with one value per step, and [`histogram`] the arithmetic of native histograms;
//! - [`duration_histogram`] gives the percentiles that pages show;
//! - [`merged_columns`] merges series with equal labels;
//! - [`aggregate`] and [`binary`] are the operators;
//! - [`value`] and [`annotation`] are the result of a query and its warnings, which [`json`] writes;
//! - [`budget`] limits memory and time, [`threads`] runs work in parallel, and [`label_pointer_cache`] saves lookups by
//!   labels.

pub mod aggregate;
pub mod annotation;
pub mod binary;
pub mod budget;
pub mod column;
pub mod duration_histogram;
pub mod error;
pub mod histogram;
pub mod json;
pub mod label_pointer_cache;
pub mod merged_columns;
pub mod number;
pub mod source;
pub mod tenant_label;
pub mod threads;
pub mod value;

pub use error::EvalError;
