//! Reads JSON value by value, without building a tree. Push bodies, the templates of stored lines, and LogQL's `json`
//! stage use it.
//!
//! [`JsonScanner`] walks a document. [`find_closing_quote`] and [`decode_escape`] also serve formats that only share
//! JSON's strings, such as logfmt.

mod error;
mod scanner;
mod strings;

pub use error::{JsonExpected, JsonResult, JsonSyntaxError};
pub use scanner::{JsonScanner, RawString};
pub use strings::{decode_escape, find_closing_quote};
