//! Settings, rules and templates that people write.

mod alerting;
mod dashboard_v2;
mod declared_services;
mod duration;
mod monthly_report;
mod notification_templates;
mod project_file;
mod status_page;
mod yaml;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] = targets![
    alerting,
    dashboard_v2,
    declared_services,
    duration,
    monthly_report,
    notification_templates,
    project_file,
    status_page,
    yaml
];
