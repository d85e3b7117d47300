//! The one definition of a line's level, of an error, a request and a pattern. The home page counts by it, and LogQL's
//! stage `classify` offers it to queries, dashboards and rules, so that all of them agree.
//!
//! - `format_table` compiles `formats.txt`: the names of fields (`field_role`), the `layout` of access lines,
//!   and phrases, each with samples of its program. The names of levels are those of `wire::levels`.
//! - `line_fields` finds level, message and request in JSON, logfmt and text. `access_line`, `duration`, `stated_level`
//!   and `stack_trace` have the rules that hold for any program. `proxy_line` reads the formats that quote what clients send.
//! - `line_reader` gives each line a `line_pattern`: its `severity`, and a title without variable words (`masking`,
//!   `masked_values`). That depends on the line alone, so counts of different row groups can be added. The title of a
//!   `record` is its kind. A message also keeps its `outcome`, and an exception its `own_frame`. What a build
//!   changes in `bundles` is masked. An exception that metadata states is not guessed from the line.
//! - `served_request` tells visitors from health checks, and failures from the mistakes of clients.
//! - `event` joins an exception and its frames.
//! - `classifier` turns all this into labels, and adds those of a `package_download`.
//! - `row_reader` gives the same results while rows are encoded. It takes the fields of JSON from the slots of a template
//!   (`json_slots`), and also finds `detected_level`.

mod access_line;
mod bundles;
mod classifier;
mod duration;
mod event;
mod field_role;
mod format_table;
mod json_slots;
mod layout;
mod line_fields;
mod line_pattern;
mod line_reader;
mod masked_values;
mod masking;
mod outcome;
mod own_frame;
mod package_download;
mod proxy_line;
mod record;
mod row_reader;
mod served_request;
mod severity;
mod stack_trace;
mod stated_level;
mod text_search;
mod title_signs;
mod word_map;

pub use bundles::mask_minified_names;
pub use classifier::{CLASS_VERSION, CLASSIFIED_LABELS, LineClassifier, STORED_LABELS, stored_values};
pub use duration::LoggedDuration;
pub use event::{chains_exceptions, fold_event};
pub use format_table::{TitleMeaning, is_client_fault, is_host_refusal};
pub use json_slots::JsonSlots;
pub use line_pattern::{LinePattern, PatternKind, PrecedingError, split_frame, strip_stated_code};
pub use line_reader::LineReader;
pub use masked_values::MaskedValues;
pub use masking::WILDCARD;
pub use outcome::GOOD_OUTCOME;
pub use own_frame::{FrameFinder, renew_frame};
pub use package_download::{DOWNLOAD_PREFIX, add_download_labels, needs_user_agent, normalize_project};
pub use row_reader::{RowReader, RowReading};
pub use served_request::{RequestOutcome, check_agents, check_paths, has_probe_parameter, is_check_request};
pub use severity::LineSeverity;
pub use stack_trace::{exception_name, split_exception, strip_module};
pub use wire::levels::UNKNOWN_LEVEL;
