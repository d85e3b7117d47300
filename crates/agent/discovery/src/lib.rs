//! Finds targets: listed ones, and those in files, DNS, Kubernetes and Docker.
