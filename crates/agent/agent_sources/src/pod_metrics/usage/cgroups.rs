//! Reads the CPU time and memory of containers from cgroups of version 1 or 2, as cAdvisor computes them.

use super::cgroup_tree::{CgroupTree, list_containers};
use std::path::{Path, PathBuf};

/// The hierarchies of version 1 that can hold the controller `cpuacct`.
const CPU_HIERARCHIES: [&str; 3] = ["cpuacct", "cpu,cpuacct", "cpuacct,cpu"];

#[derive(Debug)]
pub enum NodeCgroups {
    V1 { cpu: CgroupTree, memory: CgroupTree },
    V2(CgroupTree),
}

/// The cgroup of a pod or container.
#[derive(Debug, Clone)]
pub enum Cgroup {
    V1 { cpu: PathBuf, memory: PathBuf },
    V2(PathBuf),
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct CgroupUsage {
    pub cpu_seconds: f64,
    pub working_set_bytes: u64,
}

impl NodeCgroups {
    /// Returns `None` if there are no cgroups of a kubelet below `mount`.
    pub fn search(mount: &Path) -> Option<NodeCgroups> {
        let search = |hierarchy: &Path| Some(CgroupTree::search(hierarchy)).filter(|tree| !tree.is_empty());
        if mount.join("cgroup.controllers").exists() {
            return search(mount).map(NodeCgroups::V2);
        }
        let cpu = CPU_HIERARCHIES.iter().find_map(|name| search(&mount.join(name)))?;
        Some(NodeCgroups::V1 { cpu, memory: search(&mount.join("memory"))? })
    }

    pub fn find_pod(&self, uid: &str) -> Option<Cgroup> {
        match self {
            NodeCgroups::V1 { cpu, memory } => {
                Some(Cgroup::V1 { cpu: cpu.find_pod(uid)?, memory: memory.find_pod(uid)? })
            }
            NodeCgroups::V2(tree) => tree.find_pod(uid).map(Cgroup::V2),
        }
    }
}

impl Cgroup {
    /// Returns the containers of a pod with their ids.
    pub fn containers(&self) -> Vec<(String, Cgroup)> {
        let (Cgroup::V1 { memory: folder, .. } | Cgroup::V2(folder)) = self;
        list_containers(folder).into_iter().map(|(id, name)| (id, self.child(&name))).collect()
    }

    /// Returns `None` if the cgroup is gone, or not complete yet.
    pub fn read_usage(&self) -> Option<CgroupUsage> {
        let (cpu_seconds, used_bytes, inactive_bytes) = match self {
            Cgroup::V1 { cpu, memory } => (
                read_number(cpu, "cpuacct.usage")? as f64 / 1e9,
                read_number(memory, "memory.usage_in_bytes")?,
                read_field(memory, "memory.stat", "total_inactive_file")?,
            ),
            Cgroup::V2(folder) => (
                read_field(folder, "cpu.stat", "usage_usec")? as f64 / 1e6,
                read_number(folder, "memory.current")?,
                read_field(folder, "memory.stat", "inactive_file")?,
            ),
        };
        Some(CgroupUsage { cpu_seconds, working_set_bytes: used_bytes.saturating_sub(inactive_bytes) })
    }

    fn child(&self, name: &str) -> Cgroup {
        match self {
            Cgroup::V1 { cpu, memory } => Cgroup::V1 { cpu: cpu.join(name), memory: memory.join(name) },
            Cgroup::V2(folder) => Cgroup::V2(folder.join(name)),
        }
    }
}

fn read_number(folder: &Path, file: &str) -> Option<u64> {
    std::fs::read_to_string(folder.join(file)).ok()?.trim().parse().ok()
}

/// Reads a line `NAME NUMBER`.
fn read_field(folder: &Path, file: &str, name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(folder.join(file)).ok()?;
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

#[cfg(test)]
pub mod tests {
    use super::*;

    const UID: &str = "12ab-34cd";

    fn write_files(folder: &Path, files: &[(&str, String)]) {
        std::fs::create_dir_all(folder).unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(folder.join(name), text).unwrap());
    }

    pub fn write_v2(mount: &Path, container: &str, cpu_millis: u64, working_set_bytes: u64) {
        write_files(mount, &[("cgroup.controllers", "cpu memory".into())]);
        let files = [
            ("cpu.stat", format!("usage_usec {}\nuser_usec 1\n", cpu_millis * 1000)),
            ("memory.current", format!("{}\n", working_set_bytes + 50)),
            ("memory.stat", "anon 7\ninactive_file 50\n".into()),
        ];
        write_files(&mount.join(container), &files);
    }

    fn write_v1(mount: &Path, container: &str) {
        write_files(&mount.join("cpu,cpuacct").join(container), &[("cpuacct.usage", "1500000000\n".into())]);
        let stat = "inactive_file 1\ntotal_inactive_file 50\n".into();
        let files = [("memory.usage_in_bytes", "1050\n".into()), ("memory.stat", stat)];
        write_files(&mount.join("memory/elsewhere").join(container), &files);
    }

    #[test]
    fn every_layout_gives_the_same_usage() {
        let id = "a".repeat(64);
        let layouts = [
            "kubepods/pod12ab-34cd/ID",
            "kubepods/burstable/pod12ab-34cd/crio-ID",
            "tests/node-1/kubepods/besteffort/pod12ab-34cd/ID",
            "kubepods.slice/kubepods-pod12ab_34cd.slice/docker-ID.scope",
            "kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod12ab_34cd.slice/crio-ID.scope",
            "kubelet.slice/kubelet-kubepods.slice/kubelet-kubepods-besteffort.slice/\
             kubelet-kubepods-besteffort-pod12ab_34cd.slice/cri-containerd-ID.scope",
        ];
        let writers: [fn(&Path, &str); 2] = [write_v1, |mount, container| write_v2(mount, container, 1500, 1000)];
        for (layout, write) in layouts.iter().flat_map(|layout| writers.map(|write| (layout, write))) {
            let mount = tempfile::tempdir().unwrap();
            let container = layout.replace("ID", &id);
            write(mount.path(), &container);
            write(mount.path(), &format!("{}/crio-conmon-{id}.scope", container.rsplit_once('/').unwrap().0));
            let node = NodeCgroups::search(mount.path()).expect(layout);
            let containers = node.find_pod(UID).expect(layout).containers();
            let found: Vec<_> = containers.iter().map(|(id, cgroup)| (id, cgroup.read_usage())).collect();
            assert_eq!(found, [(&id, Some(CgroupUsage { cpu_seconds: 1.5, working_set_bytes: 1000 }))], "{layout}");
            assert!(node.find_pod("other").is_none());
        }
    }

    #[test]
    fn a_uid_cannot_name_another_folder() {
        let mount = tempfile::tempdir().unwrap();
        assert!(NodeCgroups::search(mount.path()).is_none());
        write_v2(mount.path(), "kubepods/podx/inner", 1, 1);
        assert!(NodeCgroups::search(mount.path()).unwrap().find_pod("x/inner").is_none());
    }
}
