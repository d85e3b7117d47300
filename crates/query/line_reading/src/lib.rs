//! The one definition of a line's level, of an error, a request and a pattern. The home page counts by it, and LogQL's
//! stage `classify` offers it to queries, dashboards and rules, so that all of them agree.
//!
//! - `line_fields` finds level, message and request in JSON, logfmt and text. `stack_trace` knows exceptions.
//! - `line_pattern` gives each line a pattern: its `severity`, and a title without variable words (`masking`). That
//!   depends on the line alone, so counts of different row groups can be added.
//! - `known_messages` has the words by which common servers report a start, or a bad request of a client.
//! - `classifier` turns all this into labels.
//! - `row_reader` gives the same results while rows are encoded. It takes the fields of JSON from the slots of a template
//!   (`json_slots`), and also finds `detected_level` (`detected_level`).

mod classifier;
mod detected_level;
mod json_slots;
mod known_messages;
mod line_fields;
mod line_pattern;
mod masking;
mod row_reader;
mod severity;
mod stack_trace;
mod text_search;

pub use classifier::{CLASS_VERSION, CLASSIFIED_LABELS, LineClassifier, STORED_LABELS, stored_values};
pub use json_slots::JsonSlots;
pub use known_messages::{is_client_fault, is_failed_start, is_host_refusal, is_server_start};
pub use line_pattern::{LinePattern, PatternKind, fold_event};
pub use masking::WILDCARD;
pub use row_reader::{RowReader, RowReading};
pub use severity::LineSeverity;
