//! Turns what Sentry's SDKs send into log lines. The crate does no I/O.
//!
//! - [`key`] finds the key of a DSN in a request.
//! - `envelope` splits a body into items, and `json` reads their fields.
//! - `event` makes a line of an error, with a `traceback` in the form of its language.
//! - `check_in` makes a line of the start or end of a job's run.
//! - `translation` collects these lines in a Loki push.
//!
//! SDKs send passwords in variables, forms, headers and breadcrumbs. So a line has only the fields that the structs of
//! this crate name, and no error repeats the text of an event.

mod check_in;
mod envelope;
mod error;
mod event;
mod json;
pub mod key;
mod line;
mod traceback;
mod translation;

pub use envelope::{DECLINED_CATEGORIES, read_encoding};
pub use error::SentryError;
pub use translation::{SentryFormat, SentryLines, translate};

#[cfg(test)]
mod tests;
