//! Alloy reads a file once per label set, even if several lists of a source's targets match it. Two jobs would not.

use super::jobs::TranslatedJob;
use super::report::TranslationReport;
use super::rules::labels_of;
use super::value::AlloyValue;
use model::Labels;
use std::collections::HashMap;

/// Each is compared with all before it. Further targets are assumed to share a file.
const MAX_COMPARED_TARGETS: usize = 1000;
const WILDCARDS: [char; 6] = ['*', '?', '[', ']', '{', '}'];

/// What is known of a target before discovery and rules have run.
struct TargetOutline<'j> {
    pattern: &'j str,
    labels: Option<Labels>,
}

/// Joins jobs that differ only in their listed targets, and share a label set. Each job keeps its index, because its
/// positions are stored under that.
pub fn merge_file_jobs(jobs: Vec<TranslatedJob>) -> Vec<(usize, TranslatedJob)> {
    let mut merged: Vec<(usize, TranslatedJob)> = Vec::new();
    let mut owners_by_settings: HashMap<String, HashMap<Labels, usize>> = HashMap::new();
    for (index, job) in jobs.into_iter().enumerate() {
        let TranslatedJob::Logs(settings) = &job else {
            merged.push((index, job));
            continue;
        };
        let targets = settings.items_of("static_configs");
        let owners = owners_by_settings.entry(text_without_targets(settings)).or_default();
        let owner = targets.iter().find_map(|target| owners.get(&label_set(target)).copied()).unwrap_or(merged.len());
        for target in targets {
            owners.entry(label_set(target)).or_insert(owner);
        }

        match merged.get_mut(owner) {
            Some((_, TranslatedJob::Logs(earlier))) => earlier.append("static_configs", targets.iter().cloned()),
            _ => merged.push((index, job)),
        }
    }
    merged
}

/// Warns if jobs that could not be joined may read a file under equal labels.
pub fn describe_shared_files(jobs: &[(usize, TranslatedJob)], report: &TranslationReport) {
    let mut earlier: Vec<TargetOutline<'_>> = Vec::new();
    for (_, job) in jobs {
        let TranslatedJob::Logs(job) = job else { continue };
        let targets = outline_targets(job);
        let has_too_many = !earlier.is_empty() && earlier.len() + targets.len() > MAX_COMPARED_TARGETS;
        if has_too_many || targets.iter().any(|target| earlier.iter().any(|other| may_share_file(target, other))) {
            let text = "if two of these target lists give a file equal labels, the agent sends it twice, Alloy once";
            return report.warn(job.line, text);
        }
        earlier.extend(targets);
    }
}

fn outline_targets(job: &AlloyValue) -> Vec<TargetOutline<'_>> {
    let rules = job.items_of("relabel_configs");
    let listed = job.items_of("static_configs");
    if listed.is_empty() || rules.iter().any(|rule| rule.text_of("target_label") == Some("__path__")) {
        return vec![TargetOutline { pattern: "*", labels: None }];
    }

    let has_rules = !rules.is_empty() || job.get("pipeline_stages").is_some();
    let mut targets = Vec::new();
    for target in listed {
        if let Some((_, pattern)) = labels_of(target, "labels").find(|(name, _)| *name == "__path__") {
            targets.push(TargetOutline { pattern, labels: if has_rules { None } else { Some(label_set(target)) } });
        }
    }
    targets
}

/// Compares only the texts before the first wildcard and behind the last.
fn may_share_file(left: &TargetOutline<'_>, right: &TargetOutline<'_>) -> bool {
    if left.labels.is_some() && right.labels.is_some() && left.labels != right.labels {
        return false;
    }
    have_same_start(left.pattern.chars(), right.pattern.chars())
        && have_same_start(left.pattern.chars().rev(), right.pattern.chars().rev())
}

fn have_same_start(left: impl Iterator<Item = char>, right: impl Iterator<Item = char>) -> bool {
    for (left, right) in left.zip(right) {
        if WILDCARDS.contains(&left) || WILDCARDS.contains(&right) {
            break;
        }
        if left != right {
            return false;
        }
    }
    true
}

fn text_without_targets(job: &AlloyValue) -> String {
    let mut settings = job.clone();
    settings.take("static_configs");
    settings::yaml::to_string(&settings.to_node().to_value())
}

fn label_set(target: &AlloyValue) -> Labels {
    Labels::from_pairs(labels_of(target, "labels").filter(|(name, _)| !name.starts_with("__")))
}
