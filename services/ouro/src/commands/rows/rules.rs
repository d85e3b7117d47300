//! `ouro rules`: checks and tests rule files, and brings a server's saved rules in line with them.

use crate::args::{ConnectionArgs, ShowArgs};
use crate::output::json_output::{array_items, fetch_or_print};
use crate::output::table::format_table;
use anyhow::{bail, ensure};
use client::http::ApiClient;
use model::RuleLanguage;
use project_files::rules::SavedRules;
use ruler::{GroupText, NamespaceTexts};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(Debug, clap::Subcommand)]
pub enum RulesSubcommand {
    /// Check rule files. Needs no server.
    Lint(RuleFileArgs),
    /// Run unit tests in promtool's format, with series or log lines as input. Needs no server.
    Test(RuleFileArgs),
    /// Show what `sync` would change.
    Diff(RuleSyncArgs),
    /// Replace the namespace of each file on the server, all or none.
    Sync(RuleSyncArgs),
    /// List the tenant's rules with their state.
    List(ShowArgs),
}

#[derive(Debug, clap::Args)]
pub struct RuleFileArgs {
    /// The files.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// The rules are Loki's: expressions are LogQL, and namespaces those of Loki's API.
    #[arg(long)]
    logs: bool,
}

#[derive(Debug, clap::Args)]
pub struct RuleSyncArgs {
    #[command(flatten)]
    rules: RuleFileArgs,
    /// Also delete the namespaces that have no file.
    #[arg(long)]
    prune: bool,
    /// Let a file without rules delete the saved rules of its namespace.
    #[arg(long)]
    allow_empty: bool,
    #[command(flatten)]
    server: ConnectionArgs,
}

/// The contents of valid rule files.
#[derive(Default)]
struct LintedFiles {
    namespaces: NamespaceTexts,
    /// The files without any rule, by their namespace.
    empty_files: BTreeMap<String, PathBuf>,
}

/// What `sync` would do.
#[derive(Default)]
struct SyncPlan {
    /// The namespaces that differ, with the groups that they should have.
    changed: NamespaceTexts,
    differences: String,
    /// A line for each group that would lose its rules to a file without any.
    emptied: Vec<String>,
}

pub async fn run_rules_command(command: RulesSubcommand) -> anyhow::Result<()> {
    match command {
        RulesSubcommand::Lint(args) => {
            println!("valid groups: {}", args.lint()?.namespaces.values().flatten().count());
            Ok(())
        }
        RulesSubcommand::Test(args) => args.run_tests().await,
        RulesSubcommand::Diff(args) => args.diff().await,
        RulesSubcommand::Sync(args) => args.sync().await,
        RulesSubcommand::List(show) => list_rules(&show).await,
    }
}

impl RuleFileArgs {
    fn api(&self) -> RuleLanguage {
        if self.logs { RuleLanguage::LogQl } else { RuleLanguage::PromQl }
    }

    /// Prints the mistakes and warnings of all files.
    fn lint(&self) -> anyhow::Result<LintedFiles> {
        let mut linted = LintedFiles::default();
        let mut invalid = 0;
        for path in &self.files {
            match ruler::lint_file(path, self.api()) {
                Ok(file) => {
                    file.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
                    if file.groups.iter().all(|group| count_rules(group) == 0) {
                        eprintln!("warning: {} has no rules", path.display());
                        linted.empty_files.insert(file.namespace.clone(), path.clone());
                    }
                    linted.namespaces.entry(file.namespace).or_default().extend(file.groups);
                }
                Err(error) => {
                    eprintln!("{error}");
                    invalid += 1;
                }
            }
        }
        ensure!(invalid == 0, "mistakes in {invalid} of {} files", self.files.len());
        Ok(linted)
    }

    async fn run_tests(&self) -> anyhow::Result<()> {
        let mut failed = 0;
        for path in &self.files {
            let failures = match ruler::run_test_file(path, self.api()).await {
                Ok(report) => {
                    report.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
                    report.failures
                }
                Err(error) => vec![error.to_string()],
            };
            println!("{}: {}", path.display(), if failures.is_empty() { "passed" } else { "FAILED" });
            failures.iter().for_each(|failure| println!("{failure}"));
            failed += usize::from(!failures.is_empty());
        }
        ensure!(failed == 0, "{failed} of {} test files failed", self.files.len());
        Ok(())
    }
}

impl RuleSyncArgs {
    async fn plan<'c>(&self, client: &'c ApiClient) -> anyhow::Result<(SavedRules<'c>, SyncPlan)> {
        let LintedFiles { namespaces: mut wanted, empty_files } = self.rules.lint()?;
        let saved = SavedRules::fetch(client, self.rules.api()).await?;
        if self.prune {
            for namespace in saved.namespaces.keys() {
                wanted.entry(namespace.clone()).or_default();
            }
        }

        let mut plan = SyncPlan::default();
        for (namespace, groups) in wanted {
            if let Some(file) = empty_files.get(&namespace) {
                plan.emptied.extend(describe_emptied(&namespace, file, saved.groups_of(&namespace), &groups));
            }
            let changes = String::from_iter(saved.compare(&namespace, &groups).iter().map(|one| one.format(&one.name)));
            if !changes.is_empty() {
                plan.differences += &changes;
                plan.changed.insert(namespace, groups);
            }
        }
        if plan.changed.is_empty() {
            plan.differences = "no changes".into();
        }
        Ok((saved, plan))
    }

    async fn diff(&self) -> anyhow::Result<()> {
        let (_, plan) = self.plan(&ApiClient::new(&self.server)?).await?;
        print_lines(&plan.differences);
        if !self.allow_empty && !plan.emptied.is_empty() {
            eprintln!("warning: `sync` needs --allow-empty for this, because a file without rules deletes saved ones");
        }
        Ok(())
    }

    async fn sync(&self) -> anyhow::Result<()> {
        let client = ApiClient::new(&self.server)?;
        let (saved, SyncPlan { changed, differences, emptied }) = self.plan(&client).await?;
        // A failed generator or download leaves an empty file, and the alerts would end unnoticed.
        if !self.allow_empty && !emptied.is_empty() {
            for line in emptied {
                eprintln!("{line}");
            }
            bail!("nothing was changed; to delete these rules, add --allow-empty");
        }

        saved.replace(&changed, false).await?;
        print_lines(&differences);
        Ok(())
    }
}

fn count_rules(group: &GroupText) -> usize {
    group.rules.iter().flatten().flatten().count()
}

/// Returns a line for each saved group that would be left without rules.
fn describe_emptied(namespace: &str, file: &Path, saved: &[GroupText], wanted: &[GroupText]) -> Vec<String> {
    let mut lines = Vec::new();
    for group in saved {
        let count = count_rules(group);
        let is_replaced = wanted.iter().any(|new| new.name == group.name && count_rules(new) > 0);
        if count > 0 && !is_replaced {
            let name = group.name.as_deref().unwrap_or_default();
            lines.push(format!("{} would delete all rules of {namespace}/{name} ({count})", file.display()));
        }
    }
    lines
}

fn print_lines(text: &str) {
    text.lines().for_each(|line| println!("{line}"));
}

async fn list_rules(show: &ShowArgs) -> anyhow::Result<()> {
    let Some(answer) = fetch_or_print::<Value>(show, "/prometheus/api/v1/rules").await? else { return Ok(()) };
    let text = |value: &Value, default: &str| value.as_str().unwrap_or(default).to_owned();
    let mut rows = Vec::new();
    let mut notes = Vec::new();
    for group in array_items(&answer["data"]["groups"]) {
        for rule in array_items(&group["rules"]) {
            let state = text(rule.get("lastError").unwrap_or(&rule["state"]), &describe_recording(rule));
            notes.extend(array_items(&rule["exact"]["incomplete"]).map(|range| describe_incomplete(rule, range)));
            notes.extend(array_items(&rule["exact"]["kept"]).map(|range| describe_kept(rule, range)));
            rows.push(vec![
                text(&rule["labels"]["__tenant_id__"], ""),
                text(&group["source"], "file"),
                text(&group["file"], ""),
                text(&group["name"], ""),
                text(&rule["name"], ""),
                state,
            ]);
        }
    }
    array_items(&answer["warnings"]).for_each(|warning| eprintln!("warning: {}", text(warning, "")));
    if rows.is_empty() {
        eprintln!("this tenant has no rules; add some with `ouro rules sync FILE`");
        return Ok(());
    }
    // Rules name their tenant only if several were asked for.
    let first = usize::from(rows.iter().all(|row| row[0].is_empty()));
    let rows = Vec::from_iter(rows.iter().map(|row| row[first..].to_vec()));
    print_lines(&format_table(&["TENANT", "SOURCE", "NAMESPACE", "GROUP", "RULE", "STATE"][first..], &rows));
    for line in notes {
        println!("{line}");
    }
    Ok(())
}

fn describe_recording(rule: &Value) -> String {
    let Some(exact) = rule.get("exact") else { return "recording".into() };
    let lag = Duration::from_secs(exact["lag"].as_f64().unwrap_or_default().ceil() as u64);
    match exact["state"].as_str() {
        Some("current") => format!("exact: up to date, {} series", exact["series"]),
        Some("behind") => format!("exact: {} behind, {} series", model::duration::format(lag), exact["series"]),
        _ => "exact: no state yet".into(),
    }
}

fn describe_kept(rule: &Value, range: &Value) -> String {
    let [name, start, end] =
        [&rule["name"], &range["start"], &range["end"]].map(|own| own.as_str().unwrap_or_default());
    format!("{name} keeps the counts of its former definition from {start} to {end}")
}

fn describe_incomplete(rule: &Value, range: &Value) -> String {
    let [start, end, why] = ["start", "end", "description"].map(|field| range[field].as_str().unwrap_or_default());
    format!("{} is incomplete from {start} to {end}: {why}", rule["name"].as_str().unwrap_or_default())
}
