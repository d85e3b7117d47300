//! What the agent reads from files, sockets and other programs.

mod alloy_file;
mod container_log;
mod exposition;
mod grpc_message;
mod journal_file;
mod line_splitter;
mod log_stages;
mod monitors;
mod path_glob;
mod request_conversion;
mod statsd_datagram;
mod syslog_framing;
mod syslog_message;
mod target_groups;
mod watch_stream;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] = targets![
    alloy_file,
    container_log,
    exposition,
    grpc_message,
    journal_file,
    line_splitter,
    log_stages,
    monitors,
    path_glob,
    request_conversion,
    statsd_datagram,
    syslog_framing,
    syslog_message,
    target_groups,
    watch_stream
];
