//! Finds the logs of a node's pods: `NAMESPACE_POD_UID/CONTAINER/RESTARTS.log`.

use super::description::{LogDescription, LogStreams, LogVerdict};
use super::folder_scan::FolderScan;
use agent_core::context::{NAMESPACE_LABEL, SourceContext, TenantPolicy};
use agent_core::status::SourceStatus;
use discovery::{Pod, PodIndex};
use log_stages::LogJob;
use model::Labels;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How long new logs wait for the first list of pods. Otherwise each first start would store them without `image`.
const FIRST_LIST_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug, Clone)]
pub struct PodJob {
    pub folder: PathBuf,
    /// Whether the operator's rules or stages use more than the path of a log says.
    pub needs_pod: bool,
    /// For the containers of Traefik.
    pub traefik_job: Option<LogJob>,
}

pub struct PodFinder {
    log_job: LogJob,
    job: PodJob,
    tenants: TenantPolicy,
    node_name: String,
    pods: watch::Receiver<PodIndex>,
    /// `None` once logs no longer wait for the first list.
    first_list_deadline: Option<Instant>,
    status: SourceStatus,
}

#[derive(Debug, PartialEq, Eq)]
struct PodLogPath<'a> {
    namespace: &'a str,
    pod: &'a str,
    uid: &'a str,
    container: &'a str,
    restarts: u32,
}

impl PodFinder {
    pub fn new(
        log_job: LogJob,
        job: PodJob,
        context: &SourceContext,
        node_name: &str,
        pods: watch::Receiver<PodIndex>,
    ) -> PodFinder {
        PodFinder {
            status: context.status.register("pattern", log_job.name(), &job.folder.to_string_lossy(), None),
            log_job,
            job,
            tenants: context.tenants.clone(),
            node_name: node_name.to_owned(),
            pods,
            first_list_deadline: Some(Instant::now() + FIRST_LIST_WAIT),
        }
    }

    pub fn update(&mut self) -> bool {
        let pods = self.pods.borrow_and_update();
        let is_over = |deadline: &mut Instant| pods.is_synced || *deadline <= Instant::now();
        self.first_list_deadline.take_if(is_over).is_some() || pods.has_changed()
    }

    pub fn find_paths(&self, scan: &mut FolderScan<'_>) -> BTreeSet<PathBuf> {
        let mut paths = vec![self.job.folder.clone()];
        for is_last in [false, false, true] {
            let folders = std::mem::take(&mut paths);
            for folder in folders {
                let entries = scan.list(&folder);
                let wanted = entries.iter().filter(|entry| entry.kind.is_dir() != is_last);
                paths.extend(wanted.map(|entry| folder.join(&entry.name)));
            }
        }
        match scan.failure.take() {
            Some(failure) => self.status.record_error(failure),
            None if !self.job.folder.is_dir() => self.status.record_error("the folder does not exist"),
            None => self.status.record_success(0),
        }
        paths.into_iter().filter(|path| self.parse(path).is_some()).collect()
    }

    pub fn judge(&self, path: &Path) -> LogVerdict {
        let Some(parts) = self.parse(path) else { return LogVerdict::Unwanted };
        let pod = self.pods.borrow().by_log_folder(parts.namespace, parts.pod, parts.uid).cloned();
        if let Some(pod) = pod {
            let description = self.describe(&pod.container_labels(parts.container), has_ended(&pod, &parts));
            return description.map_or(LogVerdict::Unwanted, LogVerdict::Read);
        }
        if self.job.needs_pod || self.tenants.needs_pod() {
            return LogVerdict::Unknown(None);
        }
        let labels = Labels::from_pairs([
            (NAMESPACE_LABEL, parts.namespace),
            ("__meta_kubernetes_pod_name", parts.pod),
            ("__meta_kubernetes_pod_container_name", parts.container),
            ("__meta_kubernetes_pod_node_name", &self.node_name),
        ]);
        match self.describe(&labels, false) {
            Some(description) => LogVerdict::Unknown(self.first_list_deadline.is_none().then_some(description)),
            None => LogVerdict::Unwanted,
        }
    }

    fn parse<'a>(&self, path: &'a Path) -> Option<PodLogPath<'a>> {
        parse_pod_path(path.strip_prefix(&self.job.folder).ok()?.to_str()?)
    }

    fn describe(&self, discovered: &Labels, has_ended: bool) -> Option<LogDescription> {
        let (stream, _) = self.log_job.stream_of(discovered, &self.tenants).ok()?;
        let is_traefik = discovered.value("__meta_kubernetes_pod_container_name") == "traefik"
            || is_traefik_image(discovered.value("__meta_kubernetes_pod_container_image"));
        Some(LogDescription { streams: LogStreams::one(stream), is_traefik, has_ended })
    }
}

fn parse_pod_path(path: &str) -> Option<PodLogPath<'_>> {
    let (folder, rest) = path.split_once('/')?;
    let (container, file) = rest.split_once('/')?;
    let (namespace, rest) = folder.split_once('_').filter(|(namespace, _)| !namespace.is_empty())?;
    let (pod, uid) = rest.split_once('_')?;
    Some(PodLogPath { namespace, pod, uid, container, restarts: file.strip_suffix(".log")?.parse().ok()? })
}

fn has_ended(pod: &Pod, log: &PodLogPath<'_>) -> bool {
    let status = pod.container_status(log.container);
    let is_replaced = status.is_some_and(|status| status.restart_count > log.restarts);
    let is_terminated = status.is_some_and(|status| {
        let is_backing_off = status.state.waiting.is_some() && status.last_state.terminated.is_some();
        status.restart_count == log.restarts && (status.state.terminated.is_some() || is_backing_off)
    });
    is_replaced || is_terminated || pod.is_finished()
}

/// Such as `traefik:v3`, or `rancher/mirrored-library-traefik` of k3s; not `traefik/whoami`.
fn is_traefik_image(image: &str) -> bool {
    let name = image.rsplit('/').next().and_then(|last| last.split([':', '@']).next()).unwrap_or_default();
    name == "traefik" || name.ends_with("-traefik")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_live_logs_of_pods_are_parsed() {
        let parts = PodLogPath { namespace: "shop", pod: "web-1", uid: "7f", container: "app", restarts: 12 };
        assert_eq!(parse_pod_path("shop_web-1_7f/app/12.log"), Some(parts));
        for path in ["shop_web_7f/app/0.log.20261226-101010", "shop_web/app/0.log", "_a_b/app/0.log", "a_b_c/0.log"] {
            assert_eq!(parse_pod_path(path), None, "{path}");
        }
    }

    #[test]
    fn traefik_is_recognized_by_its_image() {
        let images =
            ["traefik", "r.test:5000/traefik:v3@sha256:1", "rancher/mirrored-library-traefik:3", "traefik/whoami"];
        assert_eq!(images.map(is_traefik_image), [true, true, true, false]);
    }
}
