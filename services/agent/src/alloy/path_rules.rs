//! Rules after `local.file_match` see the path of each file. The agent's rules for targets see only the pattern, so
//! these become a stage.

use super::report::{AlloyResult, fail};
use super::value::AlloyValue;
use std::collections::HashSet;

const PATH_LABEL: &str = "__path__";

/// `rules` are the last of the job's `relabel_configs`.
pub fn move_rules_to_stage(job: &mut AlloyValue, rules: Vec<AlloyValue>) -> AlloyResult<()> {
    check_rules(&rules)?;
    if let Some(all) = job.take("relabel_configs") {
        job.append("relabel_configs", all.items()[..all.items().len() - rules.len()].iter().cloned());
    }

    let line = job.line;
    let mut stage = vec![copy_label(line, "filename", PATH_LABEL), drop_labels(line, "filename")];
    stage.extend(rules);
    stage.extend([copy_label(line, PATH_LABEL, "filename"), drop_labels(line, "__.*")]);

    let empty = || AlloyValue::object(line);
    job.append("pipeline_stages", [empty().with("relabel", stage), empty().with("reset_extracted", empty().content)]);
    Ok(())
}

/// A stage cannot choose the file, and has no other internal labels of the target.
fn check_rules(rules: &[AlloyValue]) -> AlloyResult<()> {
    let mut known = HashSet::from([PATH_LABEL]);
    for rule in rules {
        let mut sources = rule.items_of("source_labels").iter().filter_map(AlloyValue::as_text);
        let target = rule.text_of("target_label").unwrap_or_default();
        if sources.any(|name| name.starts_with("__") && !known.contains(name))
            || target.starts_with("__path")
            || rule.text_of("action").is_some_and(|action| action.eq_ignore_ascii_case("labelmap"))
        {
            return fail(
                rule.line,
                "this rule is not supported with __path__ after local.file_match; put it before that",
            );
        }
        known.insert(target);
    }
    Ok(())
}

fn copy_label(line: u32, source: &str, target: &str) -> AlloyValue {
    AlloyValue::object(line).with("source_labels", vec![AlloyValue::new(line, source)]).with("target_label", target)
}

fn drop_labels(line: u32, pattern: &str) -> AlloyValue {
    AlloyValue::object(line).with("action", "labeldrop").with("regex", pattern)
}
