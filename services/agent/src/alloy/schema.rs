//! The supported components, and what becomes of their attributes and blocks. All that is not listed is refused.

use KeyTreatment::*;

/// Each row has names, separated by spaces, and their treatment.
pub type BlockSchema = &'static [(&'static str, KeyTreatment)];

#[derive(Clone, Copy)]
pub enum KeyTreatment {
    /// The agent has the same key, and checks its value.
    Same,
    /// Like `Same`, but an empty value means that it is absent.
    NonEmpty,
    Renamed(&'static str),
    /// The value replaces its block.
    Whole,
    /// A map of strings.
    LabelMap,
    /// A text with commas, which is a list for the agent.
    CommaList,
    /// A size in which `KB` is 1024 bytes.
    BinarySize,
    /// Alloy takes a relative path from its working folder, the agent from that of the file.
    FilePath,
    /// A text under this key. The content of a `local.file` becomes the same key with `_file`.
    Secret(&'static str),
    /// References that `graph` follows.
    Link,
    /// A block that becomes a section of the same name.
    Section(BlockSchema),
    /// A block that becomes an empty section, which the agent ignores or refuses as a whole.
    Opaque,
    /// A block whose keys move to its parent.
    Inline(BlockSchema),
    /// Blocks that become the items of this list.
    Items(&'static str, BlockSchema),
    /// The blocks of [`STAGES`], which become the list `stages`.
    Stages,
    /// The rows of another schema.
    Include(BlockSchema),
    /// Changes no rows. It is left out with a notice.
    Tuning,
    /// Is left out with this warning, unless it is off.
    Differs(&'static str),
    /// Is refused, unless it is off.
    OnlyOff,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ComponentRole {
    /// With the key of a job that lists such discoveries.
    Discovery(&'static str),
    HostExporter,
    OwnExporter,
    TargetRules,
    FileMatch,
    LocalFile,
    FileSource,
    DockerSource,
    JournalSource,
    SyslogSource,
    Scrape,
    LogStages,
    LogRules,
    SampleRules,
    LogWriter,
    SampleWriter,
    /// Has been reported, so references to it are not.
    Refused,
}

pub const COMPONENTS: &[(&str, ComponentRole, BlockSchema)] = &[
    ("discovery.dns", ComponentRole::Discovery("dns_sd_configs"), &[("names port type refresh_interval", Same)]),
    ("discovery.docker", ComponentRole::Discovery("docker_sd_configs"), DOCKER_DISCOVERY),
    (
        "discovery.file",
        ComponentRole::Discovery("file_sd_configs"),
        &[("files", FilePath), ("refresh_interval", Tuning)],
    ),
    ("discovery.http", ComponentRole::Discovery("http_sd_configs"), &[("url refresh_interval", Same), CONNECTION]),
    ("discovery.kubernetes", ComponentRole::Discovery("kubernetes_sd_configs"), KUBERNETES_DISCOVERY),
    ("discovery.relabel", ComponentRole::TargetRules, &[("targets", Link), ("rule", Items("rules", RULE))]),
    ("local.file", ComponentRole::LocalFile, &[("filename", FilePath), ("is_secret detector poll_frequency", Tuning)]),
    ("local.file_match", ComponentRole::FileMatch, &[("path_targets", Link), FILE_MATCH]),
    ("loki.process", ComponentRole::LogStages, &[("forward_to", Link), ("", Stages)]),
    ("loki.relabel", ComponentRole::LogRules, RELABEL),
    ("loki.source.docker", ComponentRole::DockerSource, DOCKER_SOURCE),
    ("loki.source.file", ComponentRole::FileSource, FILE_SOURCE),
    ("loki.source.journal", ComponentRole::JournalSource, JOURNAL_SOURCE),
    ("loki.source.syslog", ComponentRole::SyslogSource, SYSLOG_SOURCE),
    ("loki.write", ComponentRole::LogWriter, LOG_WRITER),
    ("prometheus.exporter.self", ComponentRole::OwnExporter, &[]),
    ("prometheus.exporter.unix", ComponentRole::HostExporter, HOST_EXPORTER),
    ("prometheus.relabel", ComponentRole::SampleRules, RELABEL),
    ("prometheus.remote_write", ComponentRole::SampleWriter, SAMPLE_WRITER),
    ("prometheus.scrape", ComponentRole::Scrape, SCRAPE),
];

/// These configure Alloy's own process.
pub const PROCESS_BLOCKS: [&str; 4] = ["logging", "tracing", "livedebugging", "http"];

/// What to do about a refused name that begins like this. The first row that fits counts.
pub const ADVICE: &[(&str, &str)] = &[
    ("loki.source.api", "let its clients push to the server"),
    ("loki.source.kubernetes_events", "keep Alloy for it"),
    ("loki.source.kubernetes", "use `kubernetes.logs` in the agent's own file"),
    ("loki.source.podlogs", "use `kubernetes.logs` in the agent's own file"),
    ("otelcol.", "use `otlp` in the agent's own file, or send OTLP to the server"),
    ("prometheus.operator.", "use `kubernetes` in the agent's own file"),
    ("prometheus.exporter.statsd", "use `statsd` in the agent's own file"),
    ("prometheus.exporter.", "run the exporter as a program, and scrape it"),
    ("stage.metrics", "make the metric with a LogQL recording rule"),
    ("", "see docs/reference/agent/alloy.md"),
];

/// Alloy's name, the agent's name, and the keys.
pub const STAGES: &[(&str, &str, BlockSchema)] = &[
    (
        "stage.cri",
        "cri",
        &[("max_partial_lines max_partial_line_size", Tuning), ("max_partial_line_size_truncate", OnlyOff)],
    ),
    ("stage.decolorize", "decolorize", &[]),
    ("stage.docker", "docker", &[]),
    ("stage.drop", "drop", DROP_STAGE),
    ("stage.json", "json", &[("expressions source drop_malformed", Same)]),
    ("stage.label_drop", "labeldrop", &[("values", Whole)]),
    ("stage.label_keep", "labelallow", &[("values", Whole)]),
    ("stage.labels", "labels", &[("values", Whole)]),
    ("stage.limit", "limit", &[("rate burst drop by_label_name max_distinct_labels", Same)]),
    ("stage.logfmt", "logfmt", &[("mapping source", Same)]),
    ("stage.match", "match", &[("selector action pipeline_name drop_counter_reason", Same), ("", Stages)]),
    ("stage.multiline", "multiline", &[("firstline max_lines max_wait_time", Same)]),
    ("stage.output", "output", &[("source", Same)]),
    ("stage.pack", "pack", &[("labels ingest_timestamp", Same)]),
    ("stage.regex", "regex", &[("expression source", Same), ("labels_from_groups", OnlyOff)]),
    ("stage.replace", "replace", &[("expression replace source", Same)]),
    ("stage.sampling", "sampling", &[("rate drop_counter_reason", Same)]),
    ("stage.static_labels", "static_labels", &[("values", Whole)]),
    ("stage.structured_metadata", "structured_metadata", &[("values", Whole)]),
    ("stage.template", "template", &[("source template", Same)]),
    ("stage.tenant", "tenant", &[("label source value", Same)]),
    ("stage.timestamp", "timestamp", &[("source format fallback_formats location action_on_failure", NonEmpty)]),
];

const DROP_STAGE: BlockSchema = &[
    ("expression value separator older_than drop_counter_reason", NonEmpty),
    ("source", CommaList),
    ("longer_than", BinarySize),
];

const RULE: BlockSchema = &[("source_labels separator regex modulus target_label replacement action", Same)];
const RELABEL: BlockSchema =
    &[("forward_to", Link), ("rule", Items("rules", RULE)), ("max_cache_size cache_ttl", Tuning)];

const TLS: BlockSchema = &[
    ("ca_file cert_file key_file", FilePath),
    ("ca_pem", Secret("ca")),
    ("cert_pem", Secret("cert")),
    ("key_pem", Secret("key")),
    ("server_name insecure_skip_verify min_version", NonEmpty),
];
const BASIC_AUTH: BlockSchema =
    &[("username", Secret("username")), ("password", Secret("password")), ("password_file", FilePath)];
const AUTHORIZATION: BlockSchema =
    &[("type", Same), ("credentials", Secret("credentials")), ("credentials_file", FilePath)];
const OAUTH2: BlockSchema = &[
    ("client_id token_url scopes endpoint_params", Same),
    ("client_secret", Secret("client_secret")),
    ("client_secret_file", FilePath),
    ("tls_config", Section(TLS)),
];
const CONNECTION: (&str, KeyTreatment) = ("", Include(CONNECTION_KEYS));
const CONNECTION_KEYS: BlockSchema = &[
    ("follow_redirects proxy_url no_proxy proxy_from_environment proxy_connect_header", Same),
    ("bearer_token", Secret("bearer_token")),
    ("bearer_token_file", FilePath),
    ("basic_auth", Section(BASIC_AUTH)),
    ("authorization", Section(AUTHORIZATION)),
    ("oauth2", Section(OAUTH2)),
    ("tls_config", Section(TLS)),
    ("enable_http2", Tuning),
];

const DOCKER_DISCOVERY: BlockSchema = &[
    ("host port host_networking_host match_first_network refresh_interval", Same),
    ("filter", Items("filters", &[("name values", Same)])),
    CONNECTION,
];
const KUBERNETES_DISCOVERY: BlockSchema = &[
    ("role api_server", NonEmpty),
    ("kubeconfig_file", FilePath),
    ("namespaces", Section(&[("names own_namespace", Same)])),
    ("selectors", Items("selectors", &[("role label field", Same)])),
    ("attach_metadata", Section(&[("node namespace", Same)])),
    CONNECTION,
];

const FILE_MATCH: (&str, KeyTreatment) =
    ("", Include(&[("sync_period", Tuning), ("ignore_older_than", Differs("the agent reads old files too"))]));
const FILE_SOURCE: BlockSchema = &[
    ("targets forward_to", Link),
    ("encoding", NonEmpty),
    ("file_match", Inline(&[("enabled", Renamed("file_match")), FILE_MATCH])),
    ("tail_from_end", Differs("the agent reads a file from its start, unless Alloy has a position for it")),
    ("file_watch legacy_positions_file on_positions_file_error", Tuning),
    ("decompression", OnlyOff),
];
const DOCKER_SOURCE: BlockSchema =
    &[("targets forward_to relabel_rules", Link), ("host", Same), ("labels", LabelMap), ("refresh_interval", Tuning)];
const JOURNAL_SOURCE: BlockSchema = &[
    ("forward_to relabel_rules", Link),
    ("matches max_age", NonEmpty),
    ("labels", LabelMap),
    ("path", FilePath),
    ("format_as_json", Renamed("json")),
    ("legacy_position", Tuning),
];
const SYSLOG_SOURCE: BlockSchema = &[("forward_to relabel_rules", Link), ("listener", Items("listeners", LISTENER))];
const LISTENER: BlockSchema = &[
    ("address", Renamed("listen_address")),
    ("protocol", Renamed("listen_protocol")),
    ("labels idle_timeout label_structured_data syslog_format use_incoming_timestamp use_rfc5424_message", Same),
    ("raw_format_options", Inline(&[("use_null_terminator_delimiter", OnlyOff)])),
    ("max_message_length", NonEmpty),
    ("tls_config", Section(TLS)),
    ("rfc3164_default_to_current_year udp_queue_size udp_host_cache_size", Tuning),
];

const SCRAPE: BlockSchema = &[
    ("targets forward_to", Link),
    ("job_name scheme metrics_path params scrape_interval scrape_timeout scrape_protocols", NonEmpty),
    ("honor_labels honor_timestamps track_timestamps_staleness enable_compression", Same),
    ("body_size_limit sample_limit target_limit label_limit label_name_length_limit label_value_length_limit", Same),
    ("scrape_native_histograms scrape_classic_histograms", Same),
    ("native_histogram_bucket_limit native_histogram_min_bucket_factor", Same),
    ("metric_name_validation_scheme metric_name_escaping_scheme", Same),
    ("extra_metrics", Renamed("extra_scrape_metrics")),
    ("scrape_fallback_protocol", Renamed("fallback_scrape_protocol")),
    ("clustering", Differs("agents do not share targets; run one, or give each its `kubernetes.node`")),
    ("enable_protobuf_negotiation convert_classic_histograms_to_nhcb", OnlyOff),
    ("honor_metadata scrape_failure_log_file", Tuning),
    CONNECTION,
];
const HOST_EXPORTER: BlockSchema = &[
    ("rootfs_path", Renamed("root")),
    ("procfs_path sysfs_path udev_data_path", Differs("the agent reads /proc and /sys below rootfs_path")),
    ("set_collectors enable_collectors disable_collectors", Same),
    ("include_exporter_metrics", Differs("the agent has no metrics of Go")),
    ("disk", Inline(&[("device_exclude", Renamed("exclude_disks"))])),
    ("netdev", Inline(&[("device_exclude", Renamed("exclude_network_devices"))])),
    ("netclass", Differs("the exclusions of netdev apply")),
    ("filesystem", Inline(FILESYSTEM_COLLECTOR)),
    ("systemd", Section(&[("unit_include unit_exclude", Same), ("enable_restarts", Tuning)])),
    ("textfile", Section(&[("directory", FilePath)])),
];
const FILESYSTEM_COLLECTOR: BlockSchema = &[
    ("fs_types_exclude", Renamed("exclude_fs_types")),
    ("mount_points_exclude", Renamed("exclude_mount_points")),
    ("mount_timeout", Tuning),
];

const LOG_WRITER: BlockSchema = &[
    ("endpoint", Items("endpoints", LOG_ENDPOINT)),
    ("external_labels", LabelMap),
    ("max_streams", Differs("the agent has no limit of streams")),
    ("wal", Tuning),
];
const LOG_ENDPOINT: BlockSchema = &[
    ("url name headers tenant_id", Same),
    ("batch_size batch_wait remote_timeout queue_config", Tuning),
    ("min_backoff_period max_backoff_period max_backoff_retries retry_on_http_429", Tuning),
    CONNECTION,
];
const SAMPLE_WRITER: BlockSchema =
    &[("endpoint", Items("endpoints", SAMPLE_ENDPOINT)), ("external_labels", LabelMap), ("wal", Tuning)];
const SAMPLE_ENDPOINT: BlockSchema = &[
    ("url name headers send_exemplars send_native_histograms", Same),
    ("sigv4 azuread google_iam", Opaque),
    ("write_relabel_config", Items("write_relabel_configs", RULE)),
    ("remote_timeout queue_config metadata_config protobuf_message round_robin_dns", Tuning),
    CONNECTION,
];
