//! Reads log files, and the logs of containers.
