//! `ouro kubernetes supervise`: looks after the ingesters at all times, whatever has changed their StatefulSets.
//!
//! It takes the steps of a `rollout`, and starts ingesters whose `needed_volumes` a StatefulSet has left out. Its pod is
//! ready once all ingesters have been: `helm --wait` does not wait for a StatefulSet with the strategy OnDelete.

mod needed_volumes;

use crate::api::{NamespaceApi, ObjectKind};
use crate::object::parse_quantity;
use crate::rollout::{RolloutStep, WorkloadState, grow_volume, read_state};
use anyhow::Context;
use needed_volumes::{USED_BY_ANNOTATION, VolumeStep};
use serde_json::json;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const READY_PORT: u16 = 3100;

#[derive(Debug, clap::Args)]
pub struct SuperviseArgs {
    /// The labels of the ingesters' StatefulSets, pods and volume claims.
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    selector: String,
    /// Raise smaller volumes to this size, such as 100Gi.
    #[arg(long, value_parser = parse_quantity)]
    volume_size: Option<u64>,
    /// Restart pods only after `kubectl rollout restart`, and not after other changes.
    #[arg(long)]
    only_on_request: bool,
    /// Open port 3100 of this address once all ingesters are ready.
    #[arg(long, value_name = "IP")]
    ready_address: IpAddr,
    #[command(flatten)]
    api: NamespaceApi,
}

/// Runs until SIGTERM. Failed steps are printed and tried again.
pub async fn supervise_ingesters(args: SuperviseArgs) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut supervisor = IngesterSupervisor { args, is_ready: false };
    let mut printed = String::new();
    loop {
        let status = supervisor.take_steps().await.unwrap_or_else(|error| format!("{error:#}"));
        if status != printed {
            println!("{status}");
            printed = status;
        }
        if tokio::time::timeout(CHECK_INTERVAL, terminate.recv()).await.is_ok() {
            return Ok(());
        }
    }
}

struct IngesterSupervisor {
    args: SuperviseArgs,
    is_ready: bool,
}

impl IngesterSupervisor {
    /// Returns a line for the log.
    async fn take_steps(&mut self) -> anyhow::Result<String> {
        let state = read_state(&self.args.api, &self.args.selector).await?;
        let volume_steps = needed_volumes::plan_steps(&state);
        let is_complete = !volume_steps.iter().any(|step| matches!(step, VolumeStep::Scale { .. }));
        // A claim that cannot be changed must not keep pods from restarting.
        let volumes = self.update_volumes(&state, volume_steps).await;

        if !self.is_ready && is_complete && state.are_all_ready() {
            answer_probes(SocketAddr::new(self.args.ready_address, READY_PORT)).await?;
            self.is_ready = true;
        }

        let step = state.next_unattended_restart(self.args.only_on_request);
        if let RolloutStep::Evict { pod, uid } = &step {
            self.args.api.evict_pod(pod, uid).await?;
        }
        volumes.with_context(|| step.to_string())?;
        Ok(step.to_string())
    }

    async fn update_volumes(&self, state: &WorkloadState, steps: Vec<VolumeStep<'_>>) -> anyhow::Result<()> {
        let api = &self.args.api;
        for step in steps {
            match step {
                VolumeStep::Mark { claim, used_by } => {
                    let patch = json!({"metadata": {"annotations": {USED_BY_ANNOTATION: used_by}}});
                    api.patch(ObjectKind::PersistentVolumeClaim, claim, &patch).await?;
                }
                VolumeStep::Scale { set, replicas } => {
                    let patch = json!({"spec": {"replicas": replicas}});
                    api.patch(ObjectKind::StatefulSet, &format!("{set}/scale"), &patch).await?;
                    println!(
                        "scaled {set} back to {replicas}, because shards are on these volumes; lower it once all are ready"
                    );
                }
            }
        }

        if let Some(bytes) = self.args.volume_size
            && let RolloutStep::Grow { claim } = state.next_step(bytes)
        {
            grow_volume(api, &claim, bytes).await?;
            println!("enlarged {claim}");
        }
        Ok(())
    }
}

async fn answer_probes(address: SocketAddr) -> anyhow::Result<()> {
    let listener = TcpListener::bind(address).await.with_context(|| format!("cannot listen on {address}"))?;
    tokio::spawn(async move {
        loop {
            if listener.accept().await.is_err() {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        }
    });
    Ok(())
}
