//! Go's `text/template` in two dialects: that of Prometheus for the labels and annotations of alerts (`rule_template`),
//! and that of Alertmanager for notifications (`notification_template`).
//!
//! `lexer` and `syntax` parse a template when it is saved, so mistakes are found before an alert fires. `expand` does
//! no I/O: `{{ query "…" }}` and `{{ lines 5 }}` use answers that are passed in. If one is missing, the error says so,
//! and the caller expands again with it.

mod builtins;
mod expand;
mod functions;
mod humanize;
mod lexer;
mod notification_methods;
mod notification_template;
mod number;
mod printf;
mod rule_template;
mod syntax;
mod times;
mod value;

pub use expand::ExpandError;
pub use functions::parse_duration;
pub use notification_template::{NotificationTemplate, TemplateLibrary};
pub use rule_template::{AlertData, AlertTemplate, MAX_LINES, QueryAnswers};
pub use value::TemplateValue;
