//! Turns the text of a configuration file into its tree, by the rules of the program that it was written for.

use super::promtail_dump;
use crate::args::{AgentArgs, VariableLookup};
use agent_core::config::{ConfigFile, ConfigFinding, ConfigProvenance, expand_variables};
use std::path::Path;

/// How the names of Alloy's components begin.
const ALLOY_PREFIXES: [&str; 7] = ["discovery.", "import.", "local.", "loki.", "otelcol.", "prometheus.", "pyroscope."];
const ALLOY_ADVICE: &str = "this is Alloy's syntax; give the file with --alloy";

pub fn parse(path: &Path, text: &str, args: &AgentArgs, variable: VariableLookup<'_>) -> ConfigFile {
    if let Some(index) = text.lines().position(opens_alloy_block) {
        return ConfigFile::invalid(path, index + 1, ALLOY_ADVICE.to_owned());
    }
    let is_promtail = args.promtail.as_deref() == Some(path);
    let printed = if is_promtail { promtail_dump::extract_yaml(text) } else { None };
    let (text, origin) = match &printed {
        Some(yaml) => (yaml.as_str(), ConfigProvenance::PrintedByPromtail),
        None if is_promtail => (text, ConfigProvenance::Promtail),
        None => (text, ConfigProvenance::Other),
    };

    let file = match args.expand_env {
        true if is_promtail => ConfigFile::parse_with_envsubst(path, text, variable),
        true => ConfigFile::parse(path, &expand_variables(text, variable)),
        false => ConfigFile::parse(path, text),
    };
    let file = file.with_origin(origin);
    if !args.check {
        return file;
    }

    // Prometheus expands external labels by itself, and nothing else.
    let is_unexpanded = !args.expand_env && (is_promtail || args.config.as_deref() == Some(path));
    if let Some(index) = text.lines().position(has_variable).filter(|_| is_unexpanded) {
        file.root().warn(format!("line {} has a variable, which only --expand-env replaces", index + 1));
    }
    file.checked()
}

/// With `--check`, warns of the missing files that flags name.
pub fn check_flag_files(args: &AgentArgs) -> Vec<ConfigFinding> {
    let arguments = ConfigFile::parse("arguments", "").checked();
    for (flag, path) in
        [("--token-file", &args.token_file), ("--ca-file", &args.ca_file), ("--cert-file", &args.cert_file)]
    {
        if let Some(path) = path.as_ref().filter(|_| args.check) {
            arguments.root().get(flag).check_exists(path);
        }
    }
    arguments.finish()
}

/// Such as `loki.write "main" {`.
fn opens_alloy_block(line: &str) -> bool {
    let line = line.trim_start_matches('\u{feff}');
    let has_label = line.split_once('{').is_some_and(|(head, _)| head.trim_end().ends_with('"'));
    has_label && ALLOY_PREFIXES.iter().any(|prefix| line.starts_with(prefix))
}

/// Names in lower case are more likely groups of a regular expression.
fn has_variable(line: &str) -> bool {
    let mut names = line.split("${").skip(1);
    !line.trim_start().starts_with('#') && names.any(|name| name.starts_with(|c: char| c.is_ascii_uppercase()))
}
