//! Two dialects of Go's templates: that of Prometheus for the labels and annotations of alerts (`rule_template`), and
//! that of Alertmanager for notifications (`notification_template`). The crate `go_template` is their engine.
//! Notifications can be HTML, in which `html` escapes each value for its context.
//!
//! A template is parsed when it is saved, so mistakes are found before an alert fires. Expanding it does no I/O:
//! `{{ query "…" }}` and `{{ lines 5 }}` use answers that are passed in. If one is missing, the error says so, and the
//! caller expands again with it.

mod arguments;
mod html;
mod humanize;
mod inputs;
mod json;
mod notification_template;
mod regex_functions;
mod rule_template;
mod step_counter;

pub use go_template::time_layout::ZERO_TIME;
pub use go_template::{TemplateValue, ValueError};
pub use html::escape_html_text;
pub use inputs::{AlertData, AlertEvent, ExpandError, MAX_LINES, QueryAnswers, label_map};
pub use notification_template::{NotificationTemplate, TemplateLibrary};
pub use rule_template::{AlertTemplate, parse_duration};
