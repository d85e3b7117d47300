//! Alloy reads a file once per label set, even if several lists of a source's targets match it. Two jobs would not.

use super::jobs::TranslatedJob;
use super::rules::labels_of;
use super::value::AlloyValue;
use model::Labels;
use std::collections::HashMap;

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

fn text_without_targets(job: &AlloyValue) -> String {
    let mut settings = job.clone();
    settings.take("static_configs");
    settings::yaml::to_string(&settings.to_node().to_value())
}

fn label_set(target: &AlloyValue) -> Labels {
    Labels::from_pairs(labels_of(target, "labels").filter(|(name, _)| !name.starts_with("__")))
}
