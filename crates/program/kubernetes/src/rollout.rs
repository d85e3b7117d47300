//! `ouro rollout`: the parts of an upgrade that Kubernetes cannot do by itself. The chart runs it as a hook.
//!
//! Kubernetes would restart a pod of each zone's StatefulSet at once, or one pod while another is down. Either takes the
//! majority of some shards. It also never changes the volumes of a StatefulSet.

mod next_step;

pub use next_step::{RolloutStep, WorkloadState};

use crate::api::{NamespaceApi, ObjectKind};
use crate::object::parse_quantity;
use anyhow::{Context, ensure};
use serde_json::json;
use std::time::Duration;
use tokio::time::Instant;

#[derive(Debug, clap::Args)]
pub struct RolloutArgs {
    /// The labels of the release's StatefulSets, pods and volume claims.
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    selector: String,
    /// Raise smaller volumes to this size, such as 100Gi.
    #[arg(long, value_parser = parse_quantity)]
    volume_size: u64,
    /// Do not wait for pods if none has to be restarted.
    #[arg(long)]
    if_outdated: bool,
    /// Fail if one step takes longer.
    #[arg(long, default_value = "30m", value_parser = settings::duration::parse)]
    timeout: Duration,
    /// The time between two looks at the pods.
    #[arg(long, default_value = "2s", value_parser = settings::duration::parse)]
    interval: Duration,
    #[command(flatten)]
    api: NamespaceApi,
}

pub async fn roll_out(args: RolloutArgs) -> anyhow::Result<()> {
    let mut previous = None;
    let mut since = Instant::now();
    // A storage class without expansion must not keep the pods on their old version.
    let mut volumes = Ok(());
    let mut must_wait = !args.if_outdated;
    loop {
        let state = read_state(&args.api, &args.selector).await?;
        let step = state.next_step(if volumes.is_ok() { args.volume_size } else { 0 });
        if !must_wait && matches!(step, RolloutStep::Wait { .. } | RolloutStep::Done) && state.is_current() {
            println!("no pod has to be restarted");
            if let RolloutStep::Wait { names } = step {
                println!("not ready yet: {names}");
            }
            return volumes;
        }
        if previous.as_ref() != Some(&step) {
            println!("{step}");
            since = Instant::now();
        }
        match &step {
            RolloutStep::Done => return volumes,
            RolloutStep::Wait { .. } => {}
            RolloutStep::Grow { claim } => volumes = grow_volume(&args.api, claim, args.volume_size).await,
            RolloutStep::Evict { pod, uid } => {
                must_wait = true;
                args.api.evict_pod(pod, uid).await?;
            }
        }
        ensure!(since.elapsed() < args.timeout, "still {step} after {:?} (--timeout)", args.timeout);
        previous = Some(step);
        tokio::time::sleep(args.interval).await;
    }
}

pub async fn read_state(api: &NamespaceApi, selector: &str) -> anyhow::Result<WorkloadState> {
    let sets = api.list(ObjectKind::StatefulSet, selector).await?;
    ensure!(!sets.is_empty(), "no StatefulSet in {} has the labels {selector}", api.namespace);
    let pods = api.list(ObjectKind::Pod, selector).await?;
    let claims = api.list(ObjectKind::PersistentVolumeClaim, selector).await?;
    Ok(WorkloadState { sets, pods, claims })
}

pub async fn grow_volume(api: &NamespaceApi, claim: &str, bytes: u64) -> anyhow::Result<()> {
    let patch = json!({"spec": {"resources": {"requests": {"storage": bytes.to_string()}}}});
    let patched = api.patch(ObjectKind::PersistentVolumeClaim, claim, &patch).await;
    patched.map(drop).with_context(|| format!("cannot enlarge {claim}"))
}
