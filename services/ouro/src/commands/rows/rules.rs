//! `ouro rules`: checks and tests rule files, and brings a server's saved rules in line with them.

use crate::args::{ConnectionArgs, ShowArgs};
use crate::output::json_output::{array_items, fetch_or_print};
use crate::output::table::format_table;
use anyhow::ensure;
use client::http::ApiClient;
use model::{CompactCollect, RuleLanguage};
use reqwest::Method;
use ruler::{GroupText, NamespaceTexts};
use serde_json::Value;
use similar::TextDiff;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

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
    #[command(flatten)]
    server: ConnectionArgs,
}

pub async fn run_rules_command(command: RulesSubcommand) -> anyhow::Result<()> {
    match command {
        RulesSubcommand::Lint(args) => {
            println!("valid groups: {}", args.lint()?.values().flatten().count());
            Ok(())
        }
        RulesSubcommand::Test(args) => args.run_tests().await,
        RulesSubcommand::Diff(args) => args.plan().await.map(|(_, text)| print_lines(&text)),
        RulesSubcommand::Sync(args) => args.sync().await,
        RulesSubcommand::List(show) => list_rules(&show).await,
    }
}

impl RuleFileArgs {
    fn api(&self) -> RuleLanguage {
        if self.logs { RuleLanguage::LogQl } else { RuleLanguage::PromQl }
    }

    /// Prints the mistakes and warnings of all files.
    fn lint(&self) -> anyhow::Result<NamespaceTexts> {
        let mut namespaces = NamespaceTexts::new();
        let mut invalid = 0;
        for path in &self.files {
            match ruler::lint_file(path, self.api()) {
                Ok(file) => {
                    file.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
                    namespaces.entry(file.namespace).or_default().extend(file.groups);
                }
                Err(error) => {
                    eprintln!("{error}");
                    invalid += 1;
                }
            }
        }
        ensure!(invalid == 0, "mistakes in {invalid} of {} files", self.files.len());
        Ok(namespaces)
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
    fn path(&self) -> &'static str {
        if self.rules.logs { "/loki/api/v1/rules" } else { "/prometheus/config/v1/rules" }
    }

    /// Returns the namespaces that differ, with the groups that they should have, and the differences as text.
    async fn plan(&self) -> anyhow::Result<(NamespaceTexts, String)> {
        let mut wanted = self.rules.lint()?;
        let saved: NamespaceTexts =
            settings::yaml::from_str(&ApiClient::new(&self.server)?.get(self.path(), &[]).await?)?;
        for namespace in saved.keys().filter(|_| self.prune) {
            wanted.entry(namespace.clone()).or_default();
        }
        let mut text = String::new();
        wanted.retain(|namespace, groups| {
            let changes = describe_changes(namespace, saved.get(namespace).map_or(&[], Vec::as_slice), groups);
            text += &changes;
            !changes.is_empty()
        });
        Ok((wanted, if text.is_empty() { "no changes".into() } else { text }))
    }

    async fn sync(&self) -> anyhow::Result<()> {
        let (changed, text) = self.plan().await?;
        ApiClient::new(&self.server)?.change(Method::PUT, self.path(), settings::yaml::to_string(&changed)).await?;
        print_lines(&text);
        Ok(())
    }
}

fn describe_changes(namespace: &str, saved: &[GroupText], wanted: &[GroupText]) -> String {
    let by_name = |groups: &[GroupText]| -> BTreeMap<String, String> {
        groups.iter().map(|group| (group.name.clone().unwrap_or_default(), group.to_yaml())).compact_collect()
    };
    let saved = by_name(saved);
    let wanted = by_name(wanted);
    let describe = |name| match (saved.get(name), wanted.get(name)) {
        (None, _) => format!("create {namespace}/{name}\n"),
        (_, None) => format!("delete {namespace}/{name}\n"),
        (Some(old), Some(new)) if old == new => String::new(),
        (Some(old), Some(new)) => {
            format!("update {namespace}/{name}\n{}", TextDiff::from_lines(old, new).unified_diff())
        }
    };
    saved.keys().chain(wanted.keys()).compact_collect::<BTreeSet<&String>>().into_iter().map(describe).collect()
}

fn print_lines(text: &str) {
    text.lines().for_each(|line| println!("{line}"));
}

async fn list_rules(show: &ShowArgs) -> anyhow::Result<()> {
    let Some(answer) = fetch_or_print::<Value>(show, "/prometheus/api/v1/rules").await? else { return Ok(()) };
    let text = |value: &Value, default: &str| value.as_str().unwrap_or(default).to_owned();
    let mut rows = Vec::new();
    for group in array_items(&answer["data"]["groups"]) {
        for rule in array_items(&group["rules"]) {
            let state = text(rule.get("lastError").unwrap_or(&rule["state"]), "recording");
            rows.push(vec![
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
    print_lines(&format_table(&["SOURCE", "NAMESPACE", "GROUP", "RULE", "STATE"], &rows));
    Ok(())
}
