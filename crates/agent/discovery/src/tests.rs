//! Tests against servers on loopback, and what they share.

mod config;
mod dns;
mod docker;
mod mock_server;
mod parsers;
mod roles;
mod target_lists;
mod watches;

use crate::timing::DiscoveryTiming;
use crate::{DiscoveryConfig, DiscoveryHub, KubernetesAccess, TargetSet};
use agent_core::status::StatusBoard;
use node::ProcessNode;
use serde_json::{Value, json};
use source_fixture::{read_settings, wait_for};
use std::time::Duration;
use tokio::sync::watch;

const SHORT: Duration = Duration::from_millis(5);
/// Longer than any test.
const NEVER: Duration = Duration::from_secs(3600);
const QUICK: DiscoveryTiming = DiscoveryTiming {
    min_retry: SHORT,
    max_retry: Duration::from_millis(50),
    relist_jitter: SHORT,
    max_watch_silence: NEVER,
    missing_resource_retry: SHORT,
    coalescing: SHORT,
    deleted_retention: NEVER,
    file_poll: SHORT,
};

struct HubFixture {
    hub: DiscoveryHub,
    board: StatusBoard,
}

impl HubFixture {
    fn new(access: KubernetesAccess, timing: DiscoveryTiming) -> HubFixture {
        let board = StatusBoard::default();
        HubFixture { hub: DiscoveryHub::with_timing(&ProcessNode::new(1), &board, access, timing), board }
    }

    fn without_cluster() -> HubFixture {
        HubFixture::new(KubernetesAccess::default(), QUICK)
    }

    fn errors(&self) -> Vec<String> {
        self.board.sources().iter().filter_map(|source| Some(source.current_error()?.text.clone())).collect()
    }

    async fn wait_for_error(&self, part: &str) -> String {
        wait_for(part, || self.errors().into_iter().find(|error| error.contains(part))).await
    }

    async fn wait_for_no_error(&self) {
        wait_for("no error", || self.errors().is_empty().then_some(())).await;
    }
}

fn read_job(yaml: &str) -> DiscoveryConfig {
    read_settings(yaml, DiscoveryConfig::read)
}

async fn wait_until<T: Clone>(receiver: &watch::Receiver<T>, condition: impl Fn(&T) -> bool) -> T {
    wait_for("a change", || Some(receiver.borrow().clone()).filter(&condition)).await
}

fn values_of<'a>(set: &'a TargetSet, label: &str) -> Vec<&'a str> {
    set.targets.iter().map(|target| target.value(label)).collect()
}

async fn wait_for_addresses(receiver: &watch::Receiver<TargetSet>, expected: &[&str]) -> TargetSet {
    wait_until(receiver, |set| set.is_synced && values_of(set, "__address__") == expected).await
}

/// A running pod of the node `n1`, with the UID `uid-NAME`.
fn pod(name: &str, ip: &str, version: u32) -> Value {
    json!({
        "metadata": {"namespace": "shop", "name": name, "uid": format!("uid-{name}"), "resourceVersion": version.to_string()},
        "spec": {"nodeName": "n1", "containers": [{"name": "app", "image": "app:1"}]},
        "status": {"phase": "Running", "podIP": ip},
    })
}

/// The items come first, as in the list of a custom resource.
fn list(items: &[Value], version: u32) -> Value {
    json!({"items": items, "kind": "List", "metadata": {"resourceVersion": version.to_string()}})
}
