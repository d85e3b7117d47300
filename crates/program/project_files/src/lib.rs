//! `ouro apply` and `ouro projects`: projects as files. crates/projects/ARCHITECTURE.md has the design.
//!
//! - `project` reads a file of the `folder`, whose `sections` become items. All report a `mistake` with its file and line.
//! - `plan` compares the files with the records of their projects, and `tenant_names` finds mistyped tenants.
//! - `apply` has the plan checked, shows each `difference`, and has it saved.
//! - `server` sends items to a querier, or as `rules` and `subscriptions` to a ruler.
//! - `export` writes the present state as files.

#[macro_use]
extern crate printing;

mod apply;
mod difference;
mod export;
mod folder;
mod mistake;
mod plan;
mod project;
pub mod rules;
mod sections;
mod server;
mod subscriptions;
mod tenant_names;
#[cfg(test)]
mod tests;

pub use apply::{ApplyArgs, apply_quietly};
pub use difference::{ItemDifference, format_yaml};
pub use export::ProjectsSubcommand;
pub use project::parse_project_text;
pub use server::save_items;

use futures::future::LocalBoxFuture;

#[inline(never)]
pub fn apply_projects(args: ApplyArgs) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(apply::apply_projects(args))
}

#[inline(never)]
pub fn run_projects_command(command: ProjectsSubcommand) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(export::run_projects_command(command))
}
