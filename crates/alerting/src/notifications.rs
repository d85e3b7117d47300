//! Decides who is notified of which alerts, and sends the notifications. Configuration and behavior are those of
//! Prometheus's Alertmanager.
//!
//! The modules are layers, listed here from the top. Each uses only those below it; a test checks that.
//!
//! - `config_check` tries the templates of a configuration on a sample alert.
//! - `delivery` sends a planned notification, and plans those that test a receiver.
//! - `dispatch` has the alerts and the notification log of one tenant, and plans notifications. It sends nothing and
//!   has no clock, so that its caller can save it and continue on another machine.
//! - `match_cost` bounds the work of applying all matchers of a tenant to an alert.
//! - `config` reads Alertmanager's configuration file, and adds subscribers to it.
//! - `integration` has the clients for webhooks, mail, chats and pagers.
//! - `message` renders a `planned` notification.
//! - `shared_fields` has the parts of a configuration that all integrations use.
//! - `route`, `inhibition` and `silence` decide who is notified of an alert.
//! - `time_interval` decides when a route is muted.
//! - `matchers`, `alert` and `error` are used by all.

mod alert;
mod config;
mod config_check;
mod delivery;
mod dispatch;
mod error;
mod inhibition;
mod integration;
mod match_cost;
mod matchers;
mod message;
mod planned;
mod route;
mod shared_fields;
mod silence;
mod time_interval;

pub use alert::{
    BURN_ALERT_NAME, END_REASON_ANNOTATION, LabelMap, OUTAGE_ALERT_NAME, OUTAGE_LABEL, PostedAlert, PostedBatch,
    RELATED_LABEL, REPLACED_ANNOTATION, TrackedAlert, format_api_time, format_time, is_of_burn, is_of_outage,
};
pub use config::{NotificationConfig, OutageSubscriber, SubscribedApplications};
pub use config_check::{ConfigWarning, find_config_warnings};
pub use delivery::{DirectNotice, SendOptions, plan_notice, plan_test_notifications, send_notification};
pub use dispatch::{DispatchState, IntegrationGates, StateRevision, describe_failure};
pub use error::NotificationError;
pub use integration::{INTEGRATION_KINDS, MailFailure, MailSender, PlainMail, is_plain_address};
pub use match_cost::MatchCost;
pub use matchers::{MAX_FILTER_MATCHERS, MatcherSet, filter_budget};
pub use planned::{IntegrationId, PlannedNotification};
pub use route::AlertRoute;
pub use shared_fields::ConfigSource;
pub use silence::{Silence, SilenceState};
