//! Evaluates recording and alerting rules over metrics and logs. It queries a querier, writes results through a
//! distributor, and notifies receivers and external Alertmanagers.
//!
//! In reading order:
//! - `files` parses rule files into the rules of `group`. `sources` combines files, shipped rules and what tenants save
//!   through the API, of which it encrypts the notification configurations.
//! - All rulers have all rules. `ring` assigns rule slots to rulers, and `slot_lease` makes sure that one ruler
//!   evaluates a group.
//! - `ruler` starts a `group_task` for each group. It calls `evaluate` on the group's `schedule`, which uses `record` and
//!   `alert`, and keeps in `memory` what the next evaluation needs on any ruler. `memory_account` bounds that for
//!   each tenant.
//! - `storage` queries and writes rows: through a `backend`, or in memory for the `unit_test`s of rules.
//! - `dispatcher` sends the notifications of each tenant from one ruler. `notify` is the client for Alertmanagers.
//! - `subscriptions` says who is told when an application breaks.
//! - `health` has the applications of all tenants judged, stores the verdicts, and turns outages into alerts.
//! - `exact_rules` reports the groups with `exact: true` to the queriers, which count them.
//! - `api` has the routes of Prometheus, Mimir, Loki and Alertmanager.

mod alert;
mod api;
mod backend;
mod counters;
mod dispatcher;
mod error;
mod evaluate;
mod exact_rules;
mod files;
mod group;
mod group_task;
mod health;
mod memory;
mod memory_account;
mod notify;
mod record;
mod ruler;
mod runtime;
mod schedule;
mod settings;
mod slot_lease;
mod sources;
mod storage;
mod subscriptions;
mod unit_test;
mod view;

pub use api::{peer_router, proxy_router, router};
pub use backend::RulerBackend;
pub use dispatcher::{find_operator_warnings, read_operator_config};
pub use error::RulerError;
pub use files::{GroupText, LintedFile, NamespaceTexts, check_folder, lint_file, lint_text};
pub use ruler::Ruler;
pub use settings::{AlertmanagerSettings, RulerSettings};
pub use sources::keyring::ConfigKeyring;
pub use unit_test::{RuleTestReport, run_test_file};
