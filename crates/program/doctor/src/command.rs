//! The command: fetches the facts, checks them, and prints the result.

use crate::checks::{self, StatusPageFacts};
use crate::facts::{ClockOffset, ClockSpan, InstallationFacts};
use crate::findings::{AreaDiagnosis, FindingSeverity, shorten, worst_severity};
use crate::output;
use anyhow::{Context, anyhow, bail};
use client::ConnectionArgs;
use client::http::{api_client_builder, normalize_address};
use reqwest::StatusCode;
use std::process::ExitCode;
use std::time::Duration;

/// The exit codes are those of Nagios plugins.
const EXIT_WARNING: u8 = 1;
const EXIT_PROBLEM: u8 = 2;
pub const EXIT_UNCHECKED: u8 = 3;

/// For the pages that a server answers at once, or within the two seconds that it gives to ingesters.
const PAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than all deadlines of the collector together.
const FACTS_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_ERROR_CHARS: usize = 200;

#[derive(Debug, clap::Args)]
#[command(
    after_help = "Exit code: 0 if all is fine, 1 for warnings, 2 for problems, 3 if something could not be checked.",
    mut_arg("tenant", |arg| arg.help("Search only this tenant for agents and its limit of series [default: all]"))
)]
pub struct DoctorArgs {
    /// Print the result as JSON, with all places of each finding.
    #[arg(long)]
    json: bool,
    /// Do not count the findings with these names, which the output has in brackets.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    ignore: Vec<String>,
    #[command(flatten)]
    server: ConnectionArgs,
}

/// Unlike `client::http::ApiClient`, it returns answers of any status: those of a broken server are findings.
struct PageClient {
    http: reqwest::Client,
    address: String,
}

/// Fails if the server cannot be asked at all.
pub async fn run_doctor(mut args: DoctorArgs) -> anyhow::Result<ExitCode> {
    // The request itself is an operator's, and names no tenant.
    let tenant = args.server.tenant.take();
    let mut areas = PageClient::new(&args.server)?.diagnose(tenant.as_deref()).await?;
    areas.iter_mut().for_each(|area| area.ignore(&args.ignore));
    let text = if args.json { output::format_json(&areas) } else { output::format_text(&areas) };
    printing::print_document(&if args.json { printing::printable_json(&text) } else { text });
    Ok(ExitCode::from(match worst_severity(&areas) {
        FindingSeverity::Ok | FindingSeverity::Ignored => 0,
        FindingSeverity::Warning => EXIT_WARNING,
        FindingSeverity::Problem => EXIT_PROBLEM,
        FindingSeverity::Unchecked => EXIT_UNCHECKED,
    }))
}

impl PageClient {
    fn new(server: &ConnectionArgs) -> anyhow::Result<PageClient> {
        let address = normalize_address(&server.address)?;
        Ok(PageClient { http: api_client_builder(server)?.build()?, address })
    }

    async fn diagnose(&self, tenant: Option<&str>) -> anyhow::Result<Vec<AreaDiagnosis>> {
        let query = match tenant {
            Some(name) => format!("?tenant={}", model::TenantId::new(name).context("invalid --tenant")?),
            None => String::new(),
        };
        // This request also opens the connection, so that the next one compares the clocks without a handshake.
        let (_, ready) = self.get("/ready", PAGE_TIMEOUT).await?;
        let start_ms = model::clock::unix_millis();
        let (status, body) = self.get(&format!("/doctor{query}"), FACTS_TIMEOUT).await?;
        let request = ClockSpan::since(start_ms);
        let answer = format!("{} answered {}: {}", self.address, status.as_u16(), first_line(&body));
        if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            bail!("{answer}; set OURO_TOKEN or --token-file to an administrator's token");
        }
        let reason = match serde_json::from_slice::<InstallationFacts>(body.as_bytes()) {
            Ok(mut facts) => {
                facts.caller_clock = ClockOffset::default().against(ClockOffset::of_server(request, facts.clock));
                return Ok(checks::check_installation(&facts));
            }
            Err(error) if status.is_success() => format!("this release cannot read its answer: {error}"),
            Err(_) if status == StatusCode::NOT_FOUND => "it is no querier".to_owned(),
            Err(_) => format!("it answered {}: {}", status.as_u16(), first_line(&body)),
        };
        if !ready.starts_with("ready") && !ready.starts_with("not ready") {
            bail!("{answer}; --address must name a querier or a single process, and a proxy must pass /doctor on");
        }
        let ring = self.get("/ring", PAGE_TIMEOUT).await.ok();
        let ring = ring.and_then(|(_, body)| serde_json::from_slice(body.as_bytes()).ok());
        Ok(checks::check_status_pages(&StatusPageFacts { address: self.address.clone(), reason, ready, ring }))
    }

    async fn get(&self, path: &str, timeout: Duration) -> anyhow::Result<(StatusCode, String)> {
        let request = self.http.get(format!("{}{path}", self.address)).timeout(timeout);
        let response = request.send().await.map_err(|error| self.explain(error))?;
        Ok((response.status(), response.text().await.map_err(|error| self.explain(error))?))
    }

    fn explain(&self, error: reqwest::Error) -> anyhow::Error {
        let address = &self.address;
        match client::explain_tls_failure(&error, address) {
            Some(text) => anyhow!(text),
            None => anyhow!(error)
                .context(format!("no answer from {address}; check that Ouro runs there, or set --address")),
        }
    }
}

fn first_line(body: &str) -> String {
    shorten(body.lines().next().unwrap_or_default(), MAX_ERROR_CHARS)
}
