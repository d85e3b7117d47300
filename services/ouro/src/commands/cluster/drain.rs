//! `ouro drain`: moves all replicas away from ingesters, and shows the progress.

use anyhow::{Context, bail};
use client::ConnectionArgs;
use client::http::ApiClient;
use ingester::DrainProgress;
use reqwest::Method;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, clap::Args)]
pub struct DrainArgs {
    /// The ingesters, as `ouro ring` names them.
    #[arg(required = true, value_name = "MEMBER")]
    members: Vec<String>,
    /// End the drain, so that replicas move back. A restart of the ingester does that too.
    #[arg(long)]
    undo: bool,
    /// Begin the drain, but do not wait for its end.
    #[arg(long, conflicts_with = "undo")]
    no_wait: bool,
    /// Accept members that are not running, and wait until their replicas are replaced.
    #[arg(long, conflicts_with = "undo")]
    allow_absent: bool,
    /// Fail if replicas remain after this time. The drain continues.
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = settings::duration::parse)]
    timeout: Duration,
    #[command(flatten)]
    server: ConnectionArgs,
}

pub async fn drain_members(args: DrainArgs) -> anyhow::Result<()> {
    let client = DrainClient { api: ApiClient::new(&args.server)?, allows_absent: args.allow_absent };
    if args.undo {
        return client.undo(&args.members).await;
    }
    let mut begun = Vec::new();
    if let Err(error) = client.begin(&args.members, &mut begun).await {
        client.undo(&begun).await.with_context(|| format!("{error:#}; undoing the other drains failed too"))?;
        return Err(error);
    }
    if args.no_wait {
        return Ok(());
    }
    let late = "replicas remain after --timeout; the drain continues, and `ouro shards` shows the moves";
    timeout(args.timeout, client.wait_until_drained(&args.members)).await.ok().context(late)?
}

struct DrainClient {
    api: ApiClient,
    allows_absent: bool,
}

impl DrainClient {
    /// Adds the members that were not draining before to `begun`.
    async fn begin(&self, members: &[String], begun: &mut Vec<String>) -> anyhow::Result<()> {
        for member in members {
            let was_draining = self.send(Method::GET, member).await?.draining;
            let progress = self.send(Method::POST, member).await?;
            begun.extend((!was_draining).then(|| member.clone()));
            progress.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
            println!("{member} is draining; `ouro drain --undo {member}` ends that");
        }
        Ok(())
    }

    async fn undo(&self, members: &[String]) -> anyhow::Result<()> {
        for member in members {
            self.send(Method::DELETE, member).await?;
            println!("{member} takes replicas again");
        }
        Ok(())
    }

    /// Prints the progress whenever it changes. Asks all members each time, because an empty one may restart meanwhile.
    async fn wait_until_drained(&self, members: &[String]) -> anyhow::Result<()> {
        let mut printed = Vec::new();
        loop {
            let mut lines = Vec::new();
            for member in members {
                lines.extend(self.describe_remaining(member).await?);
            }
            if lines.is_empty() {
                break;
            }
            lines.iter().filter(|line| !printed.contains(*line)).for_each(|line| println!("{line}"));
            printed = lines;
            sleep(POLL_INTERVAL).await;
        }
        members.iter().for_each(|member| println!("{member} holds no replicas and can be stopped"));
        Ok(())
    }

    /// Returns `None` if the member is empty.
    async fn describe_remaining(&self, member: &str) -> anyhow::Result<Option<String>> {
        Ok(match self.send(Method::GET, member).await {
            Ok(DrainProgress { draining: false, .. }) => bail!("{member} was restarted, or its drain was undone"),
            Ok(DrainProgress { remaining, .. }) if remaining.is_empty() => None,
            Ok(DrainProgress { remaining, .. }) => {
                Some(format!("{member}: {} left: {}", remaining.len(), remaining.join(", ")))
            }
            Err(error) => Some(format!("{member}: {error:#}; retrying")),
        })
    }

    async fn send(&self, method: Method, member: &str) -> anyhow::Result<DrainProgress> {
        let member = model::percent::encode(member);
        let path = format!("/ring/drain/{member}?allow_absent={}", self.allows_absent);
        let text = self.api.change(method, &path, String::new()).await?;
        serde_json::from_str(&text).context("--address must be that of a querier or an ingester")
    }
}
