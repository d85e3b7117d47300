//! Settings, rules and templates that people write.

mod alerting;
mod dashboard_v2;
mod duration;
mod notification_templates;
mod yaml;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] = targets![alerting, dashboard_v2, duration, notification_templates, yaml];
