//! Files become plans that treat rows as Alloy does, or findings with a component and a line.

mod components;
mod refusals;
mod source_defaults;
mod sources;
mod stages;

use crate::args::{AgentArgs, PreviewArgs};
use crate::dry_run::describe_preview;
use crate::plan::AgentPlan;

const WRITERS: &str = r#"
loki.write "w" { endpoint { url = "http://a.invalid/push" basic_auth { username = "u" password = env("SECRET") } } }
prometheus.remote_write "w" { endpoint { url = "http://a.invalid/write" } external_labels = {site = "$a"} }
"#;
const FILE_SOURCE: &str =
    r#"loki.source.file "f" { targets = [{__path__ = "/a"}] forward_to = [loki.process.p0.receiver] }"#;

/// Returns the plan and its errors. A valid file must have the same jobs as its printed form.
fn read(text: &str) -> (AgentPlan, String) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let read_as = |text: &str, args: AgentArgs| {
        std::fs::write(&file, text).unwrap();
        let (plan, findings) = AgentPlan::read(&args, &|name| (name == "SECRET").then(|| "hush".into()));
        let errors = findings.iter().filter(|finding| finding.is_error());
        (plan, Vec::from_iter(errors.map(|error| format!("{} {}: {}", error.line, error.key, error.text))).join("\n"))
    };
    let args = AgentArgs { alloy: Some(file.path().into()), print: true, ..AgentArgs::default() };
    let (plan, errors) = read_as(&format!("{text}{WRITERS}"), args);

    if errors.is_empty() {
        let printed = plan.printed_translation.as_ref().unwrap();
        assert!(!printed.contains("hush"));
        let (again, errors) = read_as(printed, AgentArgs { config: Some(file.path().into()), ..AgentArgs::default() });
        assert_eq!((errors, preview(&again, &["x"])), (String::new(), preview(&plan, &["x"])));
    }
    (plan, errors)
}

fn read_valid(text: &str) -> AgentPlan {
    let (plan, errors) = read(text);
    assert_eq!(errors, "", "{text}");
    plan
}

fn preview(plan: &AgentPlan, lines: &[&str]) -> String {
    describe_preview(plan, &PreviewArgs::default(), &Vec::from_iter(lines.iter().map(ToString::to_string)), 0)
        .join("\n")
}
