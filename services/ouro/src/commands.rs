//! The commands that use the HTTP API of a running server. They print tables, or JSON for scripts.

mod access;
mod compactor;
mod drain;
mod empty_result;
mod json_output;
mod labels;
mod log_insights;
mod metrics;
mod query;
mod query_response;
mod refusals;
mod ring;
mod rules;
mod table;
mod tail;
mod terminal;
mod time_range;

pub use access::{run_groups_command, run_sessions_command, run_tokens_command};
pub use compactor::run_compactor_command;
pub use drain::{DrainArgs, drain_members};
pub use labels::show_labels;
pub use log_insights::{show_changes, show_errors};
pub use metrics::show_metrics;
pub use query::run_query;
pub use refusals::show_refusals;
pub use ring::{show_ring, show_shards};
pub use rules::{RulesSubcommand, run_rules_command};
pub use table::format_table;
pub use tail::tail_lines;

use std::pin::Pin;
use std::process::ExitCode;

/// Runs a command and prints its error.
pub fn run_command(command: impl Future<Output = anyhow::Result<()>>) -> ExitCode {
    run_boxed_command(Box::pin(command))
}

fn run_boxed_command(command: Pin<Box<dyn Future<Output = anyhow::Result<()>> + '_>>) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("ouro: {error}");
            return ExitCode::FAILURE;
        }
    };
    match runtime.block_on(command) {
        Ok(()) => ExitCode::SUCCESS,
        // A closed pipe is no failure: `ouro query … | head`.
        Err(error)
            if error.downcast_ref::<std::io::Error>().is_some_and(|e| e.kind() == std::io::ErrorKind::BrokenPipe) =>
        {
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("ouro: {}", terminal::printable(&format!("{error:#}")));
            ExitCode::FAILURE
        }
    }
}
