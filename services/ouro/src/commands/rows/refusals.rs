//! `ouro why`: shows why rows of a tenant were not stored, and which of its counters cannot be trusted.

use crate::args::ShowArgs;
use crate::output::json_output::fetch_or_print;
use crate::output::print_warnings;
use access::accounts::RefusalReport;
use client::http::ApiClient;
use printing::format_relative;
use serde::Deserialize;
use tenancy::{REFUSAL_HOURS, RefusalEntry};

/// The tiles of Home.
#[derive(Deserialize)]
struct OverviewTiles {
    applications: Vec<TileProblem>,
}

#[derive(Deserialize)]
struct TileProblem {
    name: String,
    counter_problem: Option<String>,
}

pub async fn show_refusals(args: ShowArgs) -> anyhow::Result<()> {
    let Some(report) = fetch_or_print::<RefusalReport>(&args, "/api/v1/ouro/refused").await? else { return Ok(()) };
    print_warnings(&report.warnings);
    if report.refused.is_empty() {
        println!("nothing of {} was refused in the last {REFUSAL_HOURS} hours", args.server.describe_tenant());
        println!("If rows are missing, check the sender's address, token and tenant, and the time range of the query.");
    }
    for entry in &report.refused {
        println!("{}", format_entry(entry));
    }

    // Rows are often refused while queries fail too.
    if let Err(error) = show_counter_problems(&args).await {
        print_warnings(&[format!("cannot check the counters of requests: {error}")]);
    }
    Ok(())
}

async fn show_counter_problems(args: &ShowArgs) -> anyhow::Result<()> {
    let tiles: OverviewTiles = ApiClient::new(&args.server)?.get_json("/api/v1/ouro/overview", &[]).await?;
    for TileProblem { name, counter_problem } in tiles.applications {
        if let Some(problem) = counter_problem {
            println!("untrusted counter: the requests of {name:?}\n  {problem}");
        }
    }
    Ok(())
}

fn format_entry(entry: &RefusalEntry) -> String {
    let RefusalEntry { tenant, reason, pushes, rows, last_seen, example } = entry;
    let example = printing::single_line(example);
    let pushes = if *pushes == 1 { "1 push".into() } else { format!("{pushes} pushes") };
    let amount = match rows {
        0 => pushes,
        1 => format!("1 row in {pushes}"),
        _ => format!("{rows} rows in {pushes}"),
    };
    format!("{reason}: {amount} of {tenant}, last {}\n  {example}", format_relative(*last_seen))
}
