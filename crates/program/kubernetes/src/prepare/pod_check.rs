//! Runs the command of each new pod with `--check`, so that no pod gets settings with which it cannot start.

use super::pod_inputs::{PodInputs, PodResolver};
use super::revision::NewRevision;
use super::sandbox::PodSandbox;
use crate::object::{FileObjects, component_of};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The components by message. Most mistakes are in values that all of them share.
type FindingsByText<'a> = BTreeMap<String, BTreeSet<&'a str>>;

/// Prints warnings, and returns problems.
pub fn find_problems(revision: &NewRevision, objects: &FileObjects, scratch: &Path) -> anyhow::Result<Vec<String>> {
    let resolver = PodResolver { objects, later_secrets: &revision.plan.later_secrets };
    // The ingesters of all zones have the same settings.
    let workloads = revision.plan.workloads.iter().map(|workload| (component_of(workload), workload));
    let mut problems = FindingsByText::new();
    let mut warnings = FindingsByText::new();
    for (component, workload) in workloads.collect::<BTreeMap<&str, &Value>>() {
        let findings = check_pod(resolver.resolve(&workload["spec"]["template"]), scratch)?;
        for (all, texts) in [(&mut problems, findings.problems), (&mut warnings, findings.warnings)] {
            for text in texts {
                all.entry(text).or_default().insert(component);
            }
        }
    }
    describe(warnings).iter().for_each(|warning| println!("{warning}"));
    Ok(describe(problems))
}

struct PodFindings {
    problems: Vec<String>,
    warnings: Vec<String>,
}

fn check_pod(inputs: PodInputs, scratch: &Path) -> anyhow::Result<PodFindings> {
    let describe_token =
        |secret| format!("warning: the Secret {secret} or its key does not exist, so its token is revoked");
    let mut warnings: Vec<String> = inputs.missing_tokens.iter().map(describe_token).collect();
    if !inputs.missing.is_empty() {
        let describe = |what| format!("{what}. If the pods get it only later, set hooks.check=false");
        return Ok(PodFindings { problems: inputs.missing.iter().map(describe).collect(), warnings });
    }
    let args: Vec<&str> = inputs.args.iter().map(String::as_str).chain(["--check"]).collect();
    let output = PodSandbox::create(&inputs, scratch)?.run(&args)?;
    let lines: Vec<String> = output.stderr.lines().map(shorten_message).collect();
    if !output.is_success {
        return Ok(PodFindings { problems: vec![lines.join("\n")], warnings });
    }
    warnings.extend(lines.into_iter().filter(|line| line.contains("warning: ") && !names_pod_only_path(line, &inputs)));
    Ok(PodFindings { problems: Vec::new(), warnings })
}

/// The check runs in the hook's pod, where such a path is always missing.
fn names_pod_only_path(warning: &str, inputs: &PodInputs) -> bool {
    warning.split([' ', '"', ':', ';', ',']).any(|word| inputs.is_only_in_pod(word))
}

/// Helm prints the hook's log as a single line, in which a list of all valid keys would hide the suggestion.
fn shorten_message(line: &str) -> String {
    let line = line.trim_start_matches("ouro: ");
    match (line.split_once(", expected `one of"), line.split_once("; did you mean")) {
        (Some((mistake, _)), Some((_, suggestion))) => format!("{mistake}; did you mean{suggestion}"),
        _ => line.to_owned(),
    }
}

fn describe(findings: FindingsByText<'_>) -> Vec<String> {
    let names = |components: BTreeSet<&str>| Vec::from_iter(components).join(", ");
    findings.into_iter().map(|(text, components)| format!("{}: {text}", names(components))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_valid_keys_are_listed_only_without_a_suggestion() {
        let mistake = "limits.rat: unknown field: found `rat`";
        let listed = format!("{mistake}, expected `one of `rate`, `burst`` (in ouro.yaml)");
        let suggested = format!("ouro: {listed}; did you mean `rate`?");
        assert_eq!(shorten_message(&suggested), format!("{mistake}; did you mean `rate`?"));
        assert_eq!(shorten_message(&listed), listed);
    }
}
