"""The network of a test cluster. Its only interface is a bridge, so no packet can leave. The nodes share it."""

BRIDGE = "pods"
# The API server, DNS, and the commands of `cluster.py exec`.
GATEWAY = "10.244.0.1"
NETWORK = "10.244.0.0/16"
SERVICES = "10.96.0.0/16"


def node_address(number: int) -> str:
    return f"10.244.0.1{number}"


def pod_range(number: int) -> tuple[str, str]:
    """Returns the first and the last address for the pods of a node."""
    return f"10.244.{number}.1", f"10.244.{number}.254"
