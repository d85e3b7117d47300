//! Tells, for `--check`, where `max_label_values` can change a stream. Promtail and Alloy have no such limit.

use agent_core::config::ConfigValue;
use agent_core::context::TENANT_LABEL;
use log_stages::DEFAULT_MAX_LABEL_VALUES;

/// `setting` says how to lift the limit for this kind of file.
pub fn describe_jobs(jobs: &ConfigValue<'_>, setting: &str) {
    for job in jobs.items() {
        if !job.get("max_label_values").is_set() {
            describe_stages(&job.get("pipeline_stages"), setting);
        }
    }
}

fn describe_stages(stages: &ConfigValue<'_>, setting: &str) {
    for stage in stages.items().iter().filter(|stage| stage.is_section()) {
        if sets_labels(stage) {
            stage.notice(format!(
                "a label gets at most {DEFAULT_MAX_LABEL_VALUES} values from lines, also through later rules, and further \
                 ones become structured metadata; {setting} lifts the limit"
            ));
        }
        if sets_tenant(stage) {
            stage.notice(format!(
                "lines choose at most {DEFAULT_MAX_LABEL_VALUES} tenants, and further ones keep the job's; {setting} lifts \
                 the limit"
            ));
        }
        describe_stages(&stage.get("match").get("stages"), setting);
    }
}

fn sets_labels(stage: &ConfigValue<'_>) -> bool {
    let has_group_labels = |name| stage.get(name).get("labels_from_groups").boolean() == Some(true);
    stage.get("labels").is_set() || has_group_labels("regex") || has_group_labels("pattern")
}

fn sets_tenant(stage: &ConfigValue<'_>) -> bool {
    let tenant = stage.get("tenant");
    let rules = stage.get("relabel").items();
    tenant.is_set() && tenant.get("value").non_empty_text().is_none()
        || rules.iter().any(|rule| rule.get("target_label").text() == Some(TENANT_LABEL))
}
