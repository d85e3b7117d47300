//! Finds the cgroups of pods and containers in one hierarchy.
//!
//! | Driver | Pod | Container |
//! |---|---|---|
//! | cgroupfs | `kubepods/burstable/podUID` | `ID` or `crio-ID` |
//! | systemd | `kubepods.slice/kubepods-burstable.slice/kubepods-burstable-podUID.slice` | `RUNTIME-ID.scope` |
//!
//! Guaranteed pods have no level for their class. The whole tree can be nested, as it is in kind.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

const MAX_SEARCH_DEPTH: usize = 8;
const MAX_SEARCHED_FOLDERS: usize = 5000;
const CONTAINER_ID_LENGTH: usize = 64;
const QOS_CLASSES: [&str; 2] = ["burstable", "besteffort"];

/// The folders whose children are pods.
#[derive(Debug, Default)]
pub struct CgroupTree {
    pod_parents: Vec<PathBuf>,
}

impl CgroupTree {
    /// Searches a hierarchy for the kubelet's cgroups, nearest first.
    pub fn search(hierarchy: &Path) -> CgroupTree {
        let mut pod_parents = Vec::new();
        let mut queue = VecDeque::from([(hierarchy.to_owned(), 0)]);
        for _ in 0..MAX_SEARCHED_FOLDERS {
            let Some((folder, depth)) = queue.pop_front() else { break };
            let name = folder_name(&folder);
            if name == "kubepods" {
                pod_parents.extend(QOS_CLASSES.map(|class| folder.join(class)));
                pod_parents.push(folder);
            } else if let Some(slice) = name.strip_suffix(".slice").filter(|slice| slice.ends_with("kubepods")) {
                pod_parents.extend(QOS_CLASSES.map(|class| folder.join(format!("{slice}-{class}.slice"))));
                pod_parents.push(folder);
            } else if depth < MAX_SEARCH_DEPTH {
                queue.extend(subfolders(&folder).map(|child| (child, depth + 1)));
            }
        }
        CgroupTree { pod_parents }
    }

    pub fn is_empty(&self) -> bool {
        self.pod_parents.is_empty()
    }

    /// Returns the cgroup of a pod, if it exists by now.
    pub fn find_pod(&self, uid: &str) -> Option<PathBuf> {
        // The uid of a static pod comes from an annotation.
        if !uid.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return None;
        }
        let below = |parent: &PathBuf| match folder_name(parent).strip_suffix(".slice") {
            Some(slice) => parent.join(format!("{slice}-pod{}.slice", uid.replace('-', "_"))),
            None => parent.join(format!("pod{uid}")),
        };
        self.pod_parents.iter().map(below).find(|folder| folder.is_dir())
    }
}

/// Returns the ids and folder names of the containers in the cgroup of a pod. The sandbox is one of them.
pub fn list_containers(pod: &Path) -> Vec<(String, String)> {
    let with_id = |folder: PathBuf| {
        let name = folder_name(&folder);
        Some((container_id(name)?.to_owned(), name.to_owned()))
    };
    subfolders(pod).filter_map(with_id).collect()
}

/// Returns the id in the name of a container's cgroup. CRI-O's monitor has the id of its container too.
pub fn container_id(folder_name: &str) -> Option<&str> {
    let id = folder_name.trim_end_matches(".scope").rsplit(['-', ':']).next()?;
    let is_id = id.len() == CONTAINER_ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    (is_id && !folder_name.contains("conmon")).then_some(id)
}

fn folder_name(folder: &Path) -> &str {
    folder.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

fn subfolders(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())).map(|entry| entry.path())
}
