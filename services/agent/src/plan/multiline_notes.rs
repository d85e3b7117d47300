//! Tells, for `--check`, where `multiline` can see several files as one stream. Promtail and Alloy then join their lines.

use agent_core::config::ConfigValue;
use model::GoRegex;

const FILE_LABEL: &str = "filename";
const CONTAINER_LABELS: [&str; 2] = ["__meta_docker_container_id", "__meta_docker_container_name"];

pub fn describe_jobs(jobs: &ConfigValue<'_>) {
    for job in jobs.items() {
        let stages = job.get("pipeline_stages");
        if job.get("docker_sd_configs").is_set() {
            let rules = job.get("relabel_configs").items();
            let mut sources = rules.iter().flat_map(|rule| rule.get("source_labels").texts());
            if !sources.any(|name| CONTAINER_LABELS.contains(&name.as_str())) {
                describe_stages(&stages, &mut false);
            }
        } else if !job.get("journal").is_set() && !job.get("syslog").is_set() {
            describe_stages(&stages, &mut true);
        }
    }
}

fn describe_stages(stages: &ConfigValue<'_>, has_file_label: &mut bool) {
    for stage in stages.items().iter().filter(|stage| stage.is_section()) {
        if stage.get("multiline").is_set() && !*has_file_label {
            stage.notice("the agent joins only lines of one file or container, even if several share a stream");
        }

        *has_file_label &= !removes_file_label(stage);
        for rule in stage.get("relabel").items() {
            let regex = GoRegex::new(&format!("^(?:{})$", rule.get("regex").text().unwrap_or(".*")));
            let is_match = regex.is_ok_and(|regex| regex.is_match(FILE_LABEL));
            match rule.get("action").text() {
                Some("labeldrop") => *has_file_label &= !is_match,
                Some("labelkeep") => *has_file_label &= is_match,
                _ if rule.get("target_label").text() == Some(FILE_LABEL) => {
                    *has_file_label = rule.get("source_labels").is_set();
                }
                _ => {}
            }
        }
        describe_stages(&stage.get("match").get("stages"), has_file_label);
    }
}

fn removes_file_label(stage: &ConfigValue<'_>) -> bool {
    let metadata = stage.get("structured_metadata");
    let values = metadata.get("values");
    let moved = if values.is_section() { values } else { metadata };

    moved.get(FILE_LABEL).is_written()
        || lists_file_label(&stage.get("labeldrop"))
        || lists_file_label(&stage.get("pack").get("labels"))
        || stage.get("labelallow").is_set() && !lists_file_label(&stage.get("labelallow"))
}

fn lists_file_label(list: &ConfigValue<'_>) -> bool {
    list.texts().iter().any(|name| name == FILE_LABEL)
}
