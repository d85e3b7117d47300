"""The control plane of a test cluster, with its network, DNS and volumes."""

import json
import os
from pathlib import Path
from typing import Any, NoReturn

from tests.kubernetes.addresses import BRIDGE, address_plan
from tests.kubernetes.cgroups import create_cgroups, enter_command
from tests.kubernetes.commands import UNSHARE, reap_children, run, start, succeeds, wait_for, write

VERSION = "1.34.3"
VOLUMES_PER_NODE = 16


def start_daemon(folder: Path, program: str, flags: str) -> None:
    start(folder / f"{program}.log", program, *flags.split())


def create_network(folder: Path) -> None:
    plan = address_plan(folder)
    resolver = f"nameserver {plan.gateway}\nsearch default.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"
    run("mount", "--bind", write(folder / "resolv.conf", resolver), "/etc/resolv.conf")
    if plan.ip_version == 6:
        # No daemon could bind a new address while the kernel looks for duplicates of it.
        Path("/proc/sys/net/ipv6/conf/default/accept_dad").write_text("0")
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "up", "type", "bridge")
    run("ip", "address", "add", plan.with_prefix_length(plan.gateway), "dev", BRIDGE)
    run("ip", "route", "add", plan.services, "dev", BRIDGE)
    Path(f"/proc/sys/net/ipv{plan.ip_version}/conf/all/forwarding").write_text("1")


def start_api_server(folder: Path) -> None:
    plan = address_plan(folder)
    pki = folder / "pki"
    kubeadm = [f"--cert-dir={pki}", f"--apiserver-advertise-address={plan.gateway}", f"--kubernetes-version={VERSION}"]
    run("kubeadm", "init", "phase", "certs", "all", *kubeadm, f"--service-cidr={plan.services}")
    run("kubeadm", "init", "phase", "kubeconfig", "super-admin", *kubeadm, f"--kubeconfig-dir={folder}")
    start_daemon(folder, "etcd", f"--data-dir={folder}/etcd --unsafe-no-fsync")
    start_daemon(
        folder,
        "kube-apiserver",
        f"""--etcd-servers=http://127.0.0.1:2379 --advertise-address={plan.gateway} --service-cluster-ip-range={plan.services}
        --authorization-mode=RBAC --client-ca-file={pki}/ca.crt
        --tls-cert-file={pki}/apiserver.crt --tls-private-key-file={pki}/apiserver.key
        --service-account-issuer=https://kubernetes.default.svc --service-account-key-file={pki}/sa.pub
        --service-account-signing-key-file={pki}/sa.key --kubelet-preferred-address-types=InternalIP
        --kubelet-client-certificate={pki}/apiserver-kubelet-client.crt --kubelet-client-key={pki}/apiserver-kubelet-client.key""",
    )
    wait_for("the API server", lambda: succeeds("kubectl", "get", "--raw=/readyz"))
    logs_and_exec = ["--clusterrole=system:kubelet-api-admin", "--user=kube-apiserver-kubelet-client"]
    run("kubectl", "create", "clusterrolebinding", "kubelet-api", *logs_and_exec)


def start_controllers(folder: Path) -> None:
    plan = address_plan(folder)
    kubeconfig = os.environ["KUBECONFIG"]
    controller = f"--kubeconfig={kubeconfig} --leader-elect=false --secure-port=0"
    start_daemon(folder, "kube-controller-manager", f"{controller} --root-ca-file={folder}/pki/ca.crt --flex-volume-plugin-dir=/run/flex")
    start_daemon(folder, "kube-scheduler", controller)
    # The size of the conntrack table has no namespace, so it is left alone.
    proxy = f"--kubeconfig={kubeconfig} --hostname-override=node-1 --cluster-cidr={plan.network} --conntrack-max-per-core=0"
    start_daemon(folder, "kube-proxy", proxy)
    corefile = f". {{\n bind {plan.gateway}\n kubernetes cluster.local {{\n kubeconfig {kubeconfig}\n }}\n}}\n"
    start_daemon(folder, "coredns", f"-conf {write(folder / 'Corefile', corefile)}")


def create_volumes(folder: Path, nodes: int) -> None:
    """Creates the default storage class and its volumes, which are folders. Sizes are not enforced."""
    metadata = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    storage = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": True}
    items: list[dict[str, Any]] = [{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata, **storage}]
    for node in (f"node-{number}" for number in range(1, nodes + 1)):
        on_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
        for name in (f"{node}-{index}" for index in range(VOLUMES_PER_NODE)):
            (folder / "volumes" / name).mkdir(parents=True)
            spec = {
                "storageClassName": "local",
                "capacity": {"storage": "1Ti"},
                "accessModes": ["ReadWriteOnce"],
                "local": {"path": f"{folder}/volumes/{name}"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [on_node]}},
            }
            items.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec})
    run("kubectl", "create", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}).encode())


def run_cluster(folder: Path, nodes: int, node_command: list[str]) -> NoReturn:
    """PID 1 of the cluster. Starts the control plane and the nodes, then creates the file `ready`."""
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    create_network(folder)
    start_api_server(folder)
    start_controllers(folder)
    for number in range(1, nodes + 1):
        command = [*UNSHARE, *enter_command(create_cgroups(f"node-{number}")), *node_command, str(number)]
        start(folder / f"node-{number}.log", *command)
    create_volumes(folder, nodes)
    wait_for("the nodes", lambda: run("kubectl", "get", "nodes").count(" Ready ") == nodes)
    wait_for("the controllers", lambda: succeeds("kubectl", "get", "serviceaccount", "default"))
    (folder / "ready").touch()
    reap_children()
