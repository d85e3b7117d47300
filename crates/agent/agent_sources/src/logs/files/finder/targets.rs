//! Finds the files that the targets of a Promtail job name in `__path__`.

use super::description::{FILE_LABEL, LogDescription, LogStreams, LogVerdict, TargetScope};
use super::folder_scan::FolderScan;
use super::glob::PathGlob;
use agent_core::context::{LogStream, NAMESPACE_LABEL, SourceContext, TenantPolicyError};
use agent_core::status::SourceStatus;
use discovery::TargetSet;
use follow::PathSelection;
use log_stages::{LogJob, LogTargetError};
use model::Labels;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use tokio::sync::watch;

pub const PATH_LABEL: &str = "__path__";
pub const PATH_EXCLUDE_LABEL: &str = "__path_exclude__";
const STATUS_KIND: &str = "pattern";

pub struct TargetFinder {
    job: LogJob,
    context: SourceContext,
    discovered: watch::Receiver<TargetSet>,
    has_pods: bool,
    is_per_label_set: bool,
    is_synced: bool,
    /// By their discovered labels.
    targets: BTreeMap<Labels, FileTarget>,
}

#[derive(Default)]
struct FileTarget {
    /// `None` if the target is dropped or invalid.
    files: Option<TargetPatterns>,
    status: Option<SourceStatus>,
}

struct TargetPatterns {
    scope: TargetScope,
    stream: LogStream,
    included: PathGlob,
    excluded: Option<PathGlob>,
    namespace: Option<String>,
    has_ended: bool,
}

impl TargetFinder {
    pub fn new(
        job: LogJob,
        context: SourceContext,
        mut discovered: watch::Receiver<TargetSet>,
        has_pods: bool,
        is_per_label_set: bool,
    ) -> TargetFinder {
        discovered.mark_changed();
        TargetFinder {
            job,
            context,
            discovered,
            has_pods,
            is_per_label_set,
            is_synced: false,
            targets: BTreeMap::new(),
        }
    }

    pub fn update(&mut self) -> bool {
        let set = self.discovered.borrow_and_update();
        let Some(TargetSet { targets, is_synced }) = set.has_changed().then(|| set.clone()) else { return false };
        drop(set);
        let mut known = std::mem::take(&mut self.targets);
        let mut find = |labels: &Labels| known.remove(labels).unwrap_or_else(|| self.build_target(labels));
        self.targets = targets.iter().map(|labels| (labels.clone(), find(labels))).collect();
        self.is_synced = is_synced;
        true
    }

    pub fn find_paths(&self, scan: &mut FolderScan<'_>) -> BTreeMap<TargetScope, BTreeSet<PathBuf>> {
        let mut paths: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for FileTarget { files, status } in self.targets.values() {
            let Some(files) = files else { continue };
            let found = files.included.find_files(scan);
            match (status, scan.failure.take()) {
                (None, _) => {}
                (Some(status), _) if !found.is_empty() => status.record_success(0),
                (Some(status), failure) => status.record_error(failure.as_deref().unwrap_or("no file matches")),
            }
            if !found.is_empty() {
                paths
                    .entry(files.scope.clone())
                    .or_default()
                    .extend(found.into_iter().filter(|path| files.allows(path)));
            }
        }
        paths
    }

    pub fn find_scopes(&self, path: &Path) -> Vec<TargetScope> {
        let mut scopes = Vec::new();
        for files in self.targets.values().filter_map(|target| target.files.as_ref()) {
            if files.is_match(path) && !scopes.contains(&files.scope) {
                scopes.push(files.scope.clone());
            }
        }
        scopes
    }

    pub fn judge(&self, scope: &TargetScope, path: &Path) -> LogVerdict {
        match self.patterns_in(scope).find(|files| files.is_match(path)) {
            Some(TargetPatterns { stream, has_ended, .. }) => {
                let labels = stream.labels.with(FILE_LABEL, &path.to_string_lossy());
                let streams = LogStreams::one(LogStream { tenant: stream.tenant.clone(), labels });
                LogVerdict::Read(LogDescription { streams, is_traefik: false, has_ended: *has_ended })
            }
            None if !self.is_synced => LogVerdict::Unknown(None),
            // The file of a pod that has gone is read to its end. Under other labels, the pod is still there.
            None if self.has_pods && self.find_scopes(path).is_empty() => LogVerdict::Gone,
            None => LogVerdict::Unwanted,
        }
    }

    pub fn select(&self, scope: &TargetScope, path: &Path) -> PathSelection {
        if self.patterns_in(scope).any(|files| files.is_match(path)) {
            PathSelection::Matching
        } else if self.patterns_in(scope).any(|files| files.excludes(path)) {
            PathSelection::Excluded
        } else {
            PathSelection::Other
        }
    }

    fn patterns_in(&self, scope: &TargetScope) -> impl Iterator<Item = &TargetPatterns> {
        self.targets.values().filter_map(|target| target.files.as_ref()).filter(move |files| files.scope == *scope)
    }

    fn build_target(&self, discovered: &Labels) -> FileTarget {
        let register = |name: &str, tenant| self.context.status.register(STATUS_KIND, self.job.name(), name, tenant);
        let fail = |status: SourceStatus, error: String| {
            status.record_error(error);
            FileTarget { files: None, status: Some(status) }
        };
        let (stream, relabeled) = match self.job.stream_of(discovered, &self.context.tenants) {
            Ok(found) => found,
            Err(LogTargetError::Tenant(error @ TenantPolicyError::Invalid(_))) => {
                return fail(register(discovered.value("__address__"), None), error.to_string());
            }
            Err(_) => return FileTarget::default(),
        };
        let Some(pattern) = relabeled.get(PATH_LABEL) else { return FileTarget::default() };
        let excluded = relabeled.get(PATH_EXCLUDE_LABEL).map(PathGlob::parse).transpose();
        let (included, excluded) = match PathGlob::parse(pattern).and_then(|included| Ok((included, excluded?))) {
            Ok(globs) => globs,
            Err(error) => return fail(register(pattern, stream.tenant), format!("invalid pattern: {error}")),
        };
        let namespace = discovered.get(NAMESPACE_LABEL).map(str::to_owned);
        // A pod has no file before it starts, and none on other nodes.
        let status = namespace.is_none().then(|| register(pattern, stream.tenant.clone()));
        let has_ended = matches!(discovered.value("__meta_kubernetes_pod_phase"), "Succeeded" | "Failed");
        let stream = LogStream { labels: stream.labels.without(|name| name == FILE_LABEL), ..stream };
        let scope = if self.is_per_label_set { TargetScope::Stream(stream.clone()) } else { TargetScope::All };
        FileTarget { files: Some(TargetPatterns { scope, stream, included, excluded, namespace, has_ended }), status }
    }
}

impl TargetPatterns {
    fn is_match(&self, path: &Path) -> bool {
        self.included.is_match(path) && self.allows(path)
    }

    fn excludes(&self, path: &Path) -> bool {
        self.excluded.as_ref().is_some_and(|excluded| excluded.is_match(path))
    }

    fn allows(&self, path: &Path) -> bool {
        !self.excludes(path) && self.namespace.as_ref().is_none_or(|namespace| may_belong_to(path, namespace))
    }
}

/// The usual rules put an annotation into the path. It must not lead a pod to other files than its namespace's.
fn may_belong_to(path: &Path, namespace: &str) -> bool {
    let names: Vec<_> = path.iter().map(|name| name.to_string_lossy()).collect();
    let is_foreign = |pair: &[std::borrow::Cow<'_, str>]| {
        let fields: Vec<&str> = pair[1].split('_').collect();
        match (&*pair[0], &fields[..]) {
            ("pods", [owner, _, _]) | ("containers", [_, owner, _]) => *owner != namespace,
            _ => false,
        }
    };
    !path.components().any(|part| part == Component::ParentDir) && !names.windows(2).any(is_foreign)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_gets_no_file_of_another_namespace() {
        for (path, is_allowed) in [
            ("/var/log/pods/shop_web_1/app/0.log", true),
            ("/var/log/containers/web_shop_app-1f.log", true),
            ("/var/log/pods/bank_web_1/app/0.log", false),
            ("/var/log/containers/shop_bank_app-1f.log", false),
            ("/var/log/pods/shop_web_1/../../auth.log", false),
        ] {
            assert_eq!(may_belong_to(Path::new(path), "shop"), is_allowed, "{path}");
        }
    }
}
