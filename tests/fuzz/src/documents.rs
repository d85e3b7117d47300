//! Settings, rules and templates that people write.

mod alerting;
mod duration;
mod notification_templates;
mod yaml;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] = targets![alerting, duration, notification_templates, yaml];
