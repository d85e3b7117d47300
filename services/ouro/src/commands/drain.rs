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
    /// Fail if replicas remain after this time. The drain continues.
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = settings::duration::parse)]
    timeout: Duration,
    #[command(flatten)]
    server: ConnectionArgs,
}

pub async fn drain_members(args: DrainArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&args.server)?;
    // All drains begin first, so that no replica moves to an ingester that is drained next.
    for member in &args.members {
        let progress = send_request(&client, if args.undo { Method::DELETE } else { Method::POST }, member).await?;
        progress.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
        match progress.draining {
            true => println!("{member} is draining; `ouro drain --undo {member}` ends that"),
            false => println!("{member} takes replicas again"),
        }
    }
    if args.undo || args.no_wait {
        return Ok(());
    }
    let drained = async {
        for member in &args.members {
            wait_until_drained(&client, member).await?;
        }
        Ok(())
    };
    let late = "replicas remain after --timeout; the drain continues, and `ouro shards` shows the moves";
    timeout(args.timeout, drained).await.ok().context(late)?
}

/// Prints a line whenever the progress changes.
async fn wait_until_drained(client: &ApiClient, member: &str) -> anyhow::Result<()> {
    let mut printed = String::new();
    loop {
        let line = match send_request(client, Method::GET, member).await {
            Ok(DrainProgress { draining: false, .. }) => bail!("{member} was restarted, or its drain was undone"),
            Ok(DrainProgress { remaining, .. }) if remaining.is_empty() => break,
            Ok(DrainProgress { remaining, .. }) => format!("{} left: {}", remaining.len(), remaining.join(", ")),
            Err(error) => format!("{error:#}; retrying"),
        };
        if line != printed {
            println!("{member}: {line}");
            printed = line;
        }
        sleep(POLL_INTERVAL).await;
    }
    println!("{member} holds no replicas and can be stopped");
    Ok(())
}

async fn send_request(client: &ApiClient, method: Method, member: &str) -> anyhow::Result<DrainProgress> {
    let member: String = url::form_urlencoded::byte_serialize(member.as_bytes()).collect();
    let text = client.change(method, &format!("/ring/drain/{member}"), String::new()).await?;
    serde_json::from_str(&text).context("--address must be that of a querier or an ingester")
}
