//! Settings, rules and templates that people write.

mod alerting;
mod notification_templates;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] = targets![alerting, notification_templates];
