//! The keys of the components whose rows the agent collects in another way than Alloy.

use super::BlockSchema;
use super::KeyTreatment::*;

pub const CONTAINER_EXPORTER: BlockSchema = &[
    ("docker_host allowlisted_container_labels enabled_metrics disabled_metrics", NonEmpty),
    ("store_container_labels", Same),
    ("storage_duration docker_only disable_root_cgroup_stats", Tuning),
    ("containerd_host containerd_namespace raw_cgroup_prefix_allowlist", Differs("the agent asks only Docker")),
    ("docker_tls_ca docker_tls_cert docker_tls_key", Tuning),
    ("resctrl_interval", Differs("the agent lacks these metrics")),
    ("use_docker_tls env_metadata_allowlist perf_events_config", OnlyOff),
];

pub const PROBE_EXPORTER: BlockSchema = &[
    ("targets", Link),
    ("target", Items("listed", &[("name address module", Same), ("labels", LabelMap)])),
    ("config", Secret("config")),
    ("config_file", FilePath),
    ("probe_timeout_offset", NonEmpty),
];

pub const POD_SOURCE: BlockSchema =
    &[("targets forward_to", Link), ("clustering client", Differs("each agent reads the files of its node"))];

pub const EVENT_SOURCE: BlockSchema = &[
    ("forward_to", Link),
    ("job_name log_format namespaces", NonEmpty),
    ("client", OnlyOff),
    ("clustering", Differs("each agent sends all events, and queries return equal lines once")),
];

pub const PUSH_SOURCE: BlockSchema = &[
    ("forward_to relabel_rules", Link),
    ("labels", LabelMap),
    ("use_incoming_timestamp", Same),
    ("http", Section(PUSH_SERVER)),
    ("max_send_message_size", Differs("a request may have 4 MiB, or 20 MiB decompressed")),
    ("grpc graceful_shutdown_timeout", Tuning),
];
pub const REMOTE_WRITE_SOURCE: BlockSchema = &[
    ("forward_to", Link),
    ("http", Section(PUSH_SERVER)),
    ("accepted_remote_write_protobuf_messages", Differs("the agent takes only remote write 1.0")),
    ("append_metadata enable_type_and_unit_labels", OnlyOff),
    ("grpc graceful_shutdown_timeout", Tuning),
];
const PUSH_SERVER: BlockSchema = &[
    ("listen_address listen_port", Same),
    ("conn_limit server_idle_timeout server_read_timeout server_write_timeout", Tuning),
];
