//! `ouro kubernetes flush`: the hook before an uninstall. Afterwards no row is only on the volumes.

use crate::api::{NamespaceApi, ObjectKind};
use crate::object::{FileObjects, is_deleted, is_ready, name_of, text_at};
use crate::server_access::{HTTP_PORT, ServerAccess, TokenLocation, https_secret, send_to_server};
use anyhow::Context;
use serde_json::Value;
use std::net::SocketAddr;
use std::time::Duration;

/// Less than the five minutes that Helm waits by default, so that it prints the reason.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(240);

#[derive(Debug, clap::Args)]
pub struct FlushHookArgs {
    /// The labels of the ingesters, or of the single pod.
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    selector: String,
    /// A host name that the pods' certificate for HTTPS has.
    #[arg(long)]
    host: String,
    /// The place of an administrator's token; may be repeated. The first one that the pods have is used.
    #[arg(long = "admin-token", value_name = "SECRET/KEY")]
    tokens: Vec<TokenLocation>,
    #[command(flatten)]
    api: NamespaceApi,
}

pub async fn flush_release(args: FlushHookArgs) -> anyhow::Result<()> {
    let pods = args.api.list(ObjectKind::Pod, &args.selector).await?;
    // A pod that is about to stop may be gone before the flush is done.
    let ready = pods.iter().filter(|pod| is_ready(pod));
    let Some(pod) = ready.min_by_key(|pod| is_deleted(pod)) else {
        println!("no ingester is ready, so nothing was flushed; recent rows stay on the volumes");
        return Ok(());
    };
    args.flush_through(pod).await.context(
        "nothing was uninstalled, because recent rows may be only on the volumes. Repair the cause, or run \
         `helm uninstall --no-hooks` and keep the volumes.\nThe flush failed",
    )?;
    println!("all rows are flushed");
    Ok(())
}

impl FlushHookArgs {
    /// Connects to the pod's own address, so that the flush needs no querier.
    async fn flush_through(&self, pod: &Value) -> anyhow::Result<()> {
        let secrets = self.tokens.iter().map(|token| token.secret.as_str()).chain(https_secret(pod));
        let secrets: Vec<String> = secrets.map(str::to_owned).collect();
        let mut objects = FileObjects::default();
        objects.fetch(&self.api, ObjectKind::Secret, &secrets).await?;
        let access = ServerAccess::for_pod(pod, &self.tokens, &objects)?;
        let ip = text_at(pod, "/status/podIP").parse().with_context(|| format!("{} has no address", name_of(pod)))?;
        let client = access.client_builder()?.resolve(&self.host, SocketAddr::new(ip, HTTP_PORT)).build()?;
        let url = format!("{}/flush?wait=true", access.url(&self.host));
        send_to_server(client.post(url).timeout(FLUSH_TIMEOUT)).await.map(drop)
    }
}
