//! `ouro apply`: checks all changes, shows them, and saves them.

use crate::folder::list_neighbours;
use crate::mistake::FileMistake;
use crate::plan::{ApplyPlan, PlanOptions, PlannedChange, plan_changes};
use crate::project::read_projects;
use crate::server::{ItemResult, ItemServer, fetch_listing};
use crate::tenant_names::check_tenant_names;
use anyhow::{anyhow, bail, ensure};
use client::ConnectionArgs;
use client::http::ApiClient;
use projects::{ItemKey, ItemKind};
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

/// One mistake in a template can be that of a thousand projects.
const MAX_SHOWN_LINES: usize = 30;

#[derive(Debug, Default, clap::Args)]
pub struct ApplyArgs {
    /// A folder with one YAML file for each project, or one such file.
    path: PathBuf,
    /// Check the files and show what would change, but change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Also remove what the files have declared before and no longer do, including whole projects.
    #[arg(long)]
    prune: bool,
    /// Where the files are kept, if several repositories have projects. Each prunes only its own.
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
    repository: String,
    /// Move projects of the same name from another repository to this one, or replace another folder.
    #[arg(long)]
    take_over: bool,
    /// Print the links of new invitations, although the output is no terminal. Each lets its reader in.
    #[arg(long)]
    show_links: bool,
    /// Accept a new tenant whose name is one letter away from that of an existing one.
    #[arg(long)]
    allow_similar_tenants: bool,
    /// Accept a folder without projects. With --prune, that removes all.
    #[arg(long)]
    allow_empty: bool,
    #[command(flatten)]
    server: ConnectionArgs,
}

/// A plan that the server has checked.
struct CheckedPlan {
    plan: ApplyPlan,
    /// For `plan.changes`, and then for `plan.last_changes`.
    results: Vec<ItemResult>,
}

pub async fn apply_projects(args: ApplyArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&args.server)?;
    let (server, checked) = check_projects(&client, &args).await?;
    let count = checked.print_differences();
    warn_of_left_over(&checked.plan.left_over);
    if !checked.has_changes() {
        println!("no changes");
    } else if args.dry_run {
        println!("changes: {count}; nothing was saved (--dry-run)");
    } else {
        let shows_links = args.show_links || std::io::stdout().is_terminal();
        checked.save(&server, shows_links).await?;
        println!("changes: {count}; all are saved");
    }
    Ok(())
}

/// Applies a folder without people, and prints nothing.
pub async fn apply_quietly(client: &ApiClient, folder: &Path) -> anyhow::Result<()> {
    let (server, checked) =
        check_projects(client, &ApplyArgs { path: folder.to_owned(), ..ApplyArgs::default() }).await?;
    checked.save(&server, false).await
}

async fn check_projects<'c>(client: &'c ApiClient, args: &ApplyArgs) -> anyhow::Result<(ItemServer<'c>, CheckedPlan)> {
    let projects = read_projects(&args.path).map_err(refuse)?;
    let path = args.path.display();
    ensure!(args.allow_empty || !projects.is_empty(), "{path} has no file NAME.yaml; to apply that, add --allow-empty");

    let listing = fetch_listing(client).await?;
    let options = PlanOptions {
        repository: args.repository.clone(),
        prunes: args.prune,
        takes_over: args.take_over,
        is_whole_folder: args.path.is_dir(),
        neighbours: list_neighbours(&args.path)?,
    };
    let plan = plan_changes(&projects, &listing, &options).map_err(refuse)?;
    let mut mistakes = check_tenant_names(&projects, &listing, &plan.removed_tenants, args.allow_similar_tenants);

    let services =
        projects.iter().flat_map(|project| project.items.keys()).filter(|key| key.kind == ItemKind::Services);
    let expected_services = services.filter_map(|key| Some((key.tenant.clone()?, key.id.clone()))).collect();
    let server = ItemServer { client, expected_services, prunes: args.prune };
    let mut results = Vec::new();
    for step in plan.steps() {
        let own = server.send_changes(&Vec::from_iter(step.iter().map(|planned| &planned.change)), true).await?;
        mistakes.extend(step.iter().zip(&own).filter_map(|(planned, result)| find_mistake(planned, result)));
        results.extend(own);
    }
    if mistakes.is_empty() { Ok((server, CheckedPlan { plan, results })) } else { Err(refuse(mistakes)) }
}

impl ApplyPlan {
    /// Each has changes of one kind.
    fn steps(&self) -> impl Iterator<Item = &[PlannedChange]> {
        self.changes.chunk_by(|a, b| a.change.key.kind == b.change.key.kind).chain([self.last_changes.as_slice()])
    }
}

impl CheckedPlan {
    fn has_changes(&self) -> bool {
        self.results.iter().any(|result| !result.differences.is_empty())
    }

    /// Returns their number.
    fn print_differences(&self) -> usize {
        let mut count = 0;
        for (planned, result) in self.plan.steps().flatten().zip(&self.results) {
            let key = &planned.change.key;
            for difference in &result.differences {
                let mut text = difference.format(&key.describe(&difference.name));
                match (key.kind, &difference.before, &difference.after) {
                    // The changes of its items follow.
                    (ItemKind::Project, Some(_), Some(_)) => text.truncate(text.find('\n').unwrap_or(text.len())),
                    (ItemKind::Access | ItemKind::Limits, Some(lines), None) => text += &mark_lines('-', lines),
                    (ItemKind::Limits | ItemKind::People | ItemKind::Groups, None, Some(lines)) => {
                        text += &mark_lines('+', lines)
                    }
                    _ => {}
                }
                for line in text.lines() {
                    println!("{line}");
                }
                count += 1;
            }
        }
        count
    }

    /// Sends all items of the projects that have a change, since one can depend on another. Stops after a failed kind.
    async fn save(&self, server: &ItemServer<'_>, shows_links: bool) -> anyhow::Result<()> {
        let all = self.plan.steps().flatten().zip(&self.results);
        let changed = BTreeSet::from_iter(
            all.filter(|(_, result)| !result.differences.is_empty()).map(|(one, _)| &one.change.project),
        );
        let advice = "some changes are saved; run the command again for the others";
        for step in self.plan.steps() {
            let due = Vec::from_iter(step.iter().filter(|planned| changed.contains(&planned.change.project)));
            let sent = server.send_changes(&Vec::from_iter(due.iter().map(|planned| &planned.change)), false).await;
            let results = sent.map_err(|error| error.context(advice))?;
            print_links(server.client, &due, &results, shows_links);

            let mistakes =
                Vec::from_iter(due.iter().zip(&results).filter_map(|(planned, result)| find_mistake(planned, result)));
            if !mistakes.is_empty() {
                print_mistakes(mistakes);
                bail!(advice);
            }
        }
        Ok(())
    }
}

fn mark_lines(mark: char, text: &str) -> String {
    text.lines()
        .filter(|line| *line != "[]")
        .map(|line| format!("{mark} {}\n", line.strip_prefix("- ").unwrap_or(line)))
        .collect()
}

fn print_links(client: &ApiClient, changes: &[&PlannedChange], results: &[ItemResult], shows_links: bool) {
    let mut hidden = 0;
    for (planned, result) in changes.iter().zip(results) {
        let Some(link) = &result.link else { continue };
        if shows_links {
            let origin = if link.starts_with('/') { client.address() } else { "" };
            println!("invitation for {} to {}: {origin}{link}", planned.change.key.id, planned.change.project);
        } else {
            hidden += 1;
        }
    }
    if hidden > 0 {
        eprintln!("new invitations: {hidden}; without --show-links, a manager gets their links under People");
    }
}

fn find_mistake(planned: &PlannedChange, result: &ItemResult) -> Option<FileMistake> {
    let problem = result.problem.as_ref()?;
    let text = format!("{}: {}", planned.change.key, problem.text);
    Some(match &planned.place {
        Some(place) => place.descend(&problem.path).mistake(text),
        None => FileMistake::of_file(Path::new(&format!("project {}", planned.change.project)), text),
    })
}

fn warn_of_left_over(keys: &[ItemKey]) {
    for key in keys.iter().take(MAX_SHOWN_LINES) {
        eprintln!("warning: no file has the {key} any more; --prune removes that");
    }
    if keys.len() > MAX_SHOWN_LINES {
        eprintln!("warning: --prune also removes {} more", keys.len() - MAX_SHOWN_LINES);
    }
}

/// Returns their number.
fn print_mistakes(mut mistakes: Vec<FileMistake>) -> usize {
    mistakes.sort();
    mistakes.dedup();
    for mistake in mistakes.iter().take(MAX_SHOWN_LINES) {
        eprintln!("{mistake}");
    }
    mistakes.len()
}

fn refuse(mistakes: Vec<FileMistake>) -> anyhow::Error {
    anyhow!("mistakes: {}; nothing was changed", print_mistakes(mistakes))
}
