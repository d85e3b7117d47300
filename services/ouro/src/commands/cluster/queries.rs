//! `ouro queries`: lists the queries that run now, and stops one.

use crate::args::ShowArgs;
use crate::output::json_output::fetch_or_print;
use crate::output::table::format_table;
use client::http::ApiClient;
use model::ByteSize;
use reqwest::Method;
use serde::Deserialize;

const QUERIES_PATH: &str = "/api/v1/ouro/queries";
const MAX_QUERY_CHARS: usize = 100;

#[derive(Debug, clap::Args)]
pub struct QueriesArgs {
    /// Stop the query with this id. Its client gets an error.
    #[arg(long, value_name = "ID", value_parser = parse_id)]
    stop: Option<String>,
    #[command(flatten)]
    show: ShowArgs,
}

#[derive(Deserialize)]
struct RunningQueriesAnswer {
    queries: Vec<RunningQueryRow>,
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct RunningQueryRow {
    id: String,
    tenant: String,
    caller: Option<String>,
    route: Option<String>,
    query: Option<String>,
    seconds: f64,
    is_waiting: bool,
    read_bytes: u64,
    memory_bytes: u64,
}

pub async fn run_queries_command(args: QueriesArgs) -> anyhow::Result<()> {
    if let Some(id) = args.stop {
        ApiClient::new(&args.show.server)?
            .change(Method::DELETE, &format!("{QUERIES_PATH}/{id}"), String::new())
            .await?;
        println!("query {id} is stopped");
        return Ok(());
    }

    let Some(listing) = fetch_or_print::<RunningQueriesAnswer>(&args.show, QUERIES_PATH).await? else { return Ok(()) };
    for warning in &listing.warnings {
        eprintln!("warning: {warning}");
    }
    if listing.queries.is_empty() {
        println!("no query is running");
        return Ok(());
    }
    let rows = Vec::from_iter(listing.queries.into_iter().map(format_row));
    print!("{}", format_table(&["id", "tenant", "caller", "time", "read", "memory", "query"], &rows));
    Ok(())
}

fn parse_id(text: &str) -> Result<String, &'static str> {
    let is_valid = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_valid { Ok(text.to_owned()) } else { Err("expected an id that `ouro queries` lists") }
}

fn format_row(query: RunningQueryRow) -> Vec<String> {
    let text = query.query.or(query.route).unwrap_or("Ouro's own work".to_owned());
    // A tenant's query must not control the operator's terminal.
    let mut text = text.replace(char::is_control, " ");
    if let Some((end, _)) = text.char_indices().nth(MAX_QUERY_CHARS) {
        text.replace_range(end.., "…");
    }
    vec![
        query.id,
        query.tenant,
        query.caller.unwrap_or("-".to_owned()).replace(char::is_control, " "),
        format!("{:.1} s{}", query.seconds, if query.is_waiting { ", waiting" } else { "" }),
        ByteSize(query.read_bytes).to_string(),
        ByteSize(query.memory_bytes).to_string(),
        text,
    ]
}
