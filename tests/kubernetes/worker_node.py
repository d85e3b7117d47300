"""A node of a test cluster: a kubelet and containerd, with their own mounts, processes and cgroups."""

import os
from pathlib import Path
from typing import NoReturn

from tests.kubernetes.addresses import BRIDGE, address_plan
from tests.kubernetes.cgroups import mount_node_cgroups
from tests.kubernetes.commands import reap_children, run, start, wait_for, write
from tests.kubernetes.images import build_image, import_image

# The kubelet writes these settings, which have no namespace. It gets files in their place.
KERNEL_SETTINGS = [
    "vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops",
    "kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes",
]


def mount_file_systems(node: Path) -> None:
    """The node's /var/lib and /var/log are in its folder."""
    mount_node_cgroups()
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    for name in ("lib", "log"):
        (node / name).mkdir(parents=True)
        run("mount", "--bind", node / name, f"/var/{name}")
    for name in KERNEL_SETTINGS:
        run("mount", "--bind", write(node / "sysctl" / name, "0"), f"/proc/sys/{name}")
    run("mount", "--make-rshared", "/")


def configure_network(node: Path, number: int) -> None:
    plan = address_plan(node.parent)
    first, last = plan.pod_range(number)
    addresses = {"subnet": plan.network, "gateway": plan.gateway, "rangeStart": first, "rangeEnd": last}
    ipam = {"type": "host-local", "ranges": [[addresses]], "routes": [{"dst": plan.services, "gw": plan.gateway}]}
    bridge = {"type": "bridge", "bridge": BRIDGE, "hairpinMode": True, "ipam": ipam}
    # The nodes share one network, so each forwards only the host ports of its own address. Without `snat: false`, the
    # plugin hides the address of every sender in the pod's subnet.
    only_this_node = {f"conditionsV{plan.ip_version}": ["-d", plan.node_address(number)]}
    host_ports = {"type": "portmap", "capabilities": {"portMappings": True}, "snat": False, **only_this_node}
    write(node / "cni/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge, host_ports]})
    run("ip", "address", "add", plan.with_prefix_length(plan.node_address(number)), "dev", BRIDGE)


def start_containerd(node: Path) -> None:
    config = f"""
        version = 2
        disabled_plugins = ["io.containerd.internal.v1.opt"]
        grpc.address = "{node}/containerd.sock"
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "pause:1"
        restrict_oom_score_adj = true
        cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{node}/cni"}}
    """
    start(node / "containerd.log", "containerd", "--config", write(node / "containerd.toml", config))
    wait_for("containerd", (node / "containerd.sock").exists)
    # cAdvisor looks here. Without it, its series of containers have no names, and those of networks are missing.
    Path("/run/containerd").mkdir(exist_ok=True)
    Path("/run/containerd/containerd.sock").symlink_to(node / "containerd.sock")
    import_image(node, build_image("pause:1", Path("/bin/busybox"), "sleep", "2147483647"))


def start_kubelet(node: Path, number: int) -> None:
    plan = address_plan(node.parent)
    address = plan.node_address(number)
    config = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "address": address,
        "healthzBindAddress": address,
        "authentication": {"x509": {"clientCAFile": f"{node.parent}/pki/ca.crt"}},
        "containerRuntimeEndpoint": f"unix://{node}/containerd.sock",
        "clusterDNS": [plan.gateway],
        "clusterDomain": "cluster.local",
        "resolvConf": "",
        "volumePluginDir": "/var/lib/kubelet/volume-plugins",
        "failSwapOn": False,
        "oomScoreAdj": 0,
        # A deleted image cannot be pulled again.
        "imageGCHighThresholdPercent": 100,
        "evictionHard": {"memory.available": "100Mi"},
    }
    flags = [f"--config={write(node / 'kubelet.json', config)}", f"--kubeconfig={os.environ['KUBECONFIG']}", f"--node-ip={address}"]
    start(node / "kubelet.log", "kubelet", *flags, f"--node-labels=topology.kubernetes.io/zone=zone-{number}")


def run_node(folder: Path, number: int) -> NoReturn:
    """PID 1 of a node."""
    node = folder / f"node-{number}"
    run("hostname", node.name)
    mount_file_systems(node)
    configure_network(node, number)
    start_containerd(node)
    start_kubelet(node, number)
    reap_children()
