//! Go's [`text/template`](https://pkg.go.dev/text/template), for LogQL's `line_format` and `label_format`, and for the
//! texts of alerts and notifications.
//!
//! - [`GoTemplate::parse`] reads a text. Its [`TemplateSyntax`] names the functions and variables that it may use.
//! - [`GoTemplate::execute`] runs it. A [`TemplateDialect`] supplies the data, implements these functions, and limits the
//!   cost, since tenants write templates. [`TemplateValue`]s borrow their texts where they can.
//! - `builtins` and `printf` are Go's predefined functions, and `time_methods` the methods of times and durations.
//! - [`quote`] and [`time_layout`] read and write strings and times as Go does.

pub mod quote;
pub mod time_layout;

mod bounded_text;
mod builtins;
mod dialect;
mod error;
mod execute;
mod inspect;
mod lexer;
mod parser;
mod printf;
mod time_methods;
mod tree;
mod value;

pub use bounded_text::{BoundedText, MAX_TEXT_BYTES, bounded_text};
pub use builtins::html_escape;
pub use dialect::TemplateDialect;
pub use error::{FailedPart, TemplateRunError, TemplateSyntaxError, TextPosition, ValueError};
pub use inspect::PlainPart;
pub use parser::TemplateSyntax;
pub use tree::{DefinedTemplates, FunctionSignature, GoTemplate, UNBOUNDED};
pub use value::{NamedNumber, Strictness, TemplateValue, TrustedContent, ValueMap};
