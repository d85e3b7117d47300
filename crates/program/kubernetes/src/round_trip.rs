//! `ouro kubernetes test`: pushes a line and a sample through one Service, and reads them through the other.

use crate::server_access::{AUTHORITY_KEYS, ServerAccess, send_to_server};
use anyhow::{Context, ensure};
use reqwest::{Client, RequestBuilder};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Ouro's own tenant, so that users see nothing of the test.
const TENANT_HEADER: (&str, &str) = ("X-Scope-OrgID", "ouro");
const JOB: &str = "helm-test";
const METRIC: &str = "helm_test_timestamp_milliseconds";

#[derive(Debug, clap::Args)]
pub struct RoundTripArgs {
    /// URL of the distributors.
    #[arg(long)]
    push_address: String,
    /// URL of the queriers.
    #[arg(long)]
    query_address: String,
    /// Folder that may have the files token, ca.crt and tls.crt. Both certificates are trusted.
    #[arg(long, value_name = "FOLDER")]
    credentials: PathBuf,
    /// Retry for this long, because the pods may still be starting.
    #[arg(long, default_value = "1m", value_parser = settings::duration::parse)]
    timeout: Duration,
}

pub async fn test_round_trip(args: RoundTripArgs) -> anyhow::Result<()> {
    let read = |name: &str| std::fs::read_to_string(args.credentials.join(name)).ok();
    let authorities: Vec<String> = AUTHORITY_KEYS.into_iter().filter_map(read).collect();
    let authorities = (!authorities.is_empty()).then(|| authorities.join("\n"));
    let access = ServerAccess { token: read("token"), authorities };
    let trip = RoundTrip {
        client: access.client_builder()?.timeout(REQUEST_TIMEOUT).build()?,
        deadline: Instant::now() + args.timeout,
        time_ms: model::clock::unix_time().as_millis(),
        args,
    };
    trip.send_line().await?;
    trip.send_sample().await
}

struct RoundTrip {
    args: RoundTripArgs,
    client: Client,
    deadline: Instant,
    /// The time of both rows. It is also their content, which tells them from those of earlier tests.
    time_ms: u128,
}

impl RoundTrip {
    async fn send_line(&self) -> anyhow::Result<()> {
        let line = format!("helm test at {}", self.time_ms);
        let push = json!({"streams": [{"stream": {"job": JOB}, "values": [[self.time_ns(), line]]}]});
        self.push("a line", "/loki/api/v1/push", &push).await?;
        let query = [("query", format!("{{job={JOB:?}}} |= {line:?}")), ("since", "1h".to_owned())];
        self.read("the line", "/loki/api/v1/query_range", &query).await
    }

    async fn send_sample(&self) -> anyhow::Result<()> {
        let point = json!({"timeUnixNano": self.time_ns(), "asInt": self.time_ms.to_string()});
        let push = json!({"resourceMetrics": [{
            "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": JOB}}]},
            "scopeMetrics": [{"metrics": [{"name": METRIC, "gauge": {"dataPoints": [point]}}]}],
        }]});
        self.push("a sample", "/otlp/v1/metrics", &push).await?;
        self.read("the sample", "/prometheus/api/v1/query", &[("query", format!("{METRIC} == {}", self.time_ms))]).await
    }

    fn time_ns(&self) -> String {
        format!("{}000000", self.time_ms)
    }

    async fn push(&self, what: &str, path: &str, body: &Value) -> anyhow::Result<()> {
        let address = &self.args.push_address;
        let request = || self.client.post(format!("{address}{path}")).header("content-type", "application/json");
        let pushed = self.retry(async || send(request().body(body.to_string())).await.map(drop)).await;
        pushed.with_context(|| format!("cannot push {what} to {address}"))?;
        println!("pushed {what} to {address}");
        Ok(())
    }

    async fn read(&self, what: &str, path: &str, query: &[(&str, String)]) -> anyhow::Result<()> {
        let address = &self.args.query_address;
        let find = async || {
            let text = send(self.client.get(format!("{address}{path}")).query(query)).await?;
            ensure!(serde_json::from_str::<Value>(&text)?.pointer("/data/result/0").is_some(), "the result is empty");
            Ok(())
        };
        self.retry(find).await.with_context(|| format!("cannot read {what} from {address}"))?;
        println!("read {what} from {address}");
        Ok(())
    }

    async fn retry(&self, attempt: impl AsyncFn() -> anyhow::Result<()>) -> anyhow::Result<()> {
        loop {
            let result = attempt().await;
            if result.is_ok() || Instant::now() >= self.deadline {
                return result;
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

async fn send(request: RequestBuilder) -> anyhow::Result<String> {
    send_to_server(request.header(TENANT_HEADER.0, TENANT_HEADER.1)).await
}
