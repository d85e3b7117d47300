//! The metrics of the pods of a Kubernetes node.
