//! Collects the queries of rule files, dashboards and lists.

use super::args::CompareArgs;
use super::dashboard::{DashboardVariants, find_targets, language_of};
use super::systems::ComparedSystems;
use anyhow::{Context, ensure};
use model::RuleLanguage;
use serde_json::Value;
use settings::yaml::{self, YamlLimits, YamlNode};
use std::collections::HashSet;
use std::io::Read;
use std::path::Path;

const MAX_FILE_BYTES: u64 = 32 << 20;

pub struct ComparedQuery {
    /// The file, with a line or a panel.
    pub origin: String,
    pub text: String,
    /// The query for all values of its variables, if only some are tried. Its rows are counted too.
    pub widened_text: Option<String>,
    pub language: RuleLanguage,
    /// Why it cannot be asked.
    pub problem: Option<String>,
}

impl ComparedQuery {
    fn new(origin: String, text: &str) -> ComparedQuery {
        let language = language_of(&Value::Null, text);
        ComparedQuery { origin, text: text.trim().to_owned(), widened_text: None, language, problem: None }
    }
}

/// Returns each query once. A file without queries is an error.
pub async fn collect_queries(args: &CompareArgs, systems: &ComparedSystems) -> anyhow::Result<Vec<ComparedQuery>> {
    let mut queries = Vec::from_iter(args.query.iter().map(|text| ComparedQuery::new("--query".into(), text)));
    let mut add = |path: &Path, found: anyhow::Result<Vec<ComparedQuery>>| {
        let found = found.with_context(|| format!("cannot read {}", path.display()))?;
        ensure!(!found.is_empty(), "{} has no queries", path.display());
        queries.extend(found);
        Ok(())
    };
    args.queries.iter().try_for_each(|path| add(path, read_list(path)))?;
    args.rules.iter().try_for_each(|path| add(path, read_rules(path)))?;
    for path in &args.dashboard {
        add(path, read_dashboard(path, args, systems).await)?;
    }

    let mut seen = HashSet::new();
    queries.retain(|query| seen.insert((query.text.clone(), query.widened_text.clone(), query.language)));
    Ok(queries)
}

fn read_text(path: &Path) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() as u64 <= MAX_FILE_BYTES, "it is larger than {} MiB", MAX_FILE_BYTES >> 20);
    Ok(settings::decode_text(&bytes)?)
}

fn read_list(path: &Path) -> anyhow::Result<Vec<ComparedQuery>> {
    let text = read_text(path)?;
    let lines = text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    Ok(lines.map(|(line, number)| ComparedQuery::new(format!("{}:{number}", path.display()), line)).collect())
}

fn read_rules(path: &Path) -> anyhow::Result<Vec<ComparedQuery>> {
    let documents = yaml::parse_all(&read_text(path)?, YamlLimits::FILE)?;
    let query = |expr: &YamlNode| ComparedQuery::new(format!("{}:{}", path.display(), expr.position.line), &expr.text);
    Ok(documents.iter().flat_map(find_expressions).map(query).collect())
}

/// Rule files, PrometheusRule objects and the listings of rulers have their rules at different depths.
fn find_expressions(node: &YamlNode) -> Vec<&YamlNode> {
    let children = node.items().iter().chain(node.entries().iter().map(|(_, value)| value));
    node.get("expr").map_or_else(|| children.flat_map(find_expressions).collect(), |expr| vec![expr])
}

async fn read_dashboard(
    path: &Path,
    args: &CompareArgs,
    systems: &ComparedSystems,
) -> anyhow::Result<Vec<ComparedQuery>> {
    let json: Value = serde_json::from_str(&read_text(path)?)?;
    let dashboard = json.get("dashboard").unwrap_or(&json);
    ensure!(dashboard.get("spec").or(dashboard.get("elements")).is_none(), "export it in Grafana's classic format");
    let variants = DashboardVariants::select(dashboard, &args.variables, systems).await;
    for line in variants.describe() {
        println!("{}: {line}", path.display());
    }

    let mut queries = Vec::new();
    for (panel, target) in find_targets(dashboard, dashboard) {
        let expr = target["expr"].as_str().unwrap_or_default();
        let (text, problem) = match variants.initial.interpolate(expr) {
            Ok(text) => (text, None),
            Err(problem) => (expr.to_owned(), Some(problem)),
        };
        let data_source = if target["datasource"].is_null() { &panel["datasource"] } else { &target["datasource"] };
        let language = language_of(data_source, &text);
        let origin = format!("{} {}", path.display(), panel["title"]);

        let mut other_texts = variants.interpolate_others(expr);
        other_texts.retain(|other| *other != text);
        let widened_text = variants.widen(expr);
        queries.push(ComparedQuery { origin: origin.clone(), text, widened_text, language, problem });
        for text in other_texts {
            queries.push(ComparedQuery { origin: origin.clone(), text, widened_text: None, language, problem: None });
        }
    }
    Ok(queries)
}
