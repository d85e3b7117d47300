//! The keys of discoveries, sources, rules and writers.

use super::BlockSchema;
use super::KeyTreatment::{self, *};

pub const RULE: BlockSchema = &[("source_labels separator regex modulus target_label replacement action", Same)];
pub const RELABEL: BlockSchema =
    &[("forward_to", Link), ("rule", Items("rules", RULE)), ("max_cache_size cache_ttl", Tuning)];

pub const TLS: BlockSchema = &[
    ("ca_file cert_file key_file", FilePath),
    ("ca_pem", Secret("ca")),
    ("cert_pem", Secret("cert")),
    ("key_pem", Secret("key")),
    ("server_name insecure_skip_verify min_version", NonEmpty),
];
pub const BASIC_AUTH: BlockSchema =
    &[("username", Secret("username")), ("password", Secret("password")), ("password_file", FilePath)];
pub const AUTHORIZATION: BlockSchema =
    &[("type", Same), ("credentials", Secret("credentials")), ("credentials_file", FilePath)];
pub const OAUTH2: BlockSchema = &[
    ("client_id token_url scopes endpoint_params", Same),
    ("proxy_url no_proxy proxy_from_environment proxy_connect_header", Same),
    ("client_secret", Secret("client_secret")),
    ("client_secret_file", FilePath),
    ("tls_config", Section(TLS)),
];
pub const CONNECTION: (&str, KeyTreatment) = ("", Include(CONNECTION_KEYS));
pub const CONNECTION_KEYS: BlockSchema = &[
    ("follow_redirects proxy_url no_proxy proxy_from_environment proxy_connect_header", Same),
    ("bearer_token", Secret("bearer_token")),
    ("bearer_token_file", FilePath),
    ("basic_auth", Section(BASIC_AUTH)),
    ("authorization", Section(AUTHORIZATION)),
    ("oauth2", Section(OAUTH2)),
    ("tls_config", Section(TLS)),
    ("http_headers", HeaderLists),
    ("enable_http2", Tuning),
];

pub const DOCKER_DISCOVERY: BlockSchema = &[
    ("host port host_networking_host match_first_network refresh_interval", Same),
    ("filter", Items("filters", &[("name values", Same)])),
    CONNECTION,
];
pub const KUBERNETES_DISCOVERY: BlockSchema = &[
    ("role api_server", NonEmpty),
    ("kubeconfig_file", FilePath),
    ("namespaces", Section(&[("names own_namespace", Same)])),
    ("selectors", Items("selectors", &[("role label field", Same)])),
    ("attach_metadata", Section(&[("node namespace", Same)])),
    CONNECTION,
];

pub const FILE_MATCH: (&str, KeyTreatment) =
    ("", Include(&[("sync_period", Tuning), ("ignore_older_than", UnlessDefault("0s", &NonEmpty))]));
pub const FILE_SOURCE: BlockSchema = &[
    ("targets forward_to", Link),
    ("encoding", NonEmpty),
    ("file_match", Inline(&[("enabled", Renamed("file_match")), FILE_MATCH])),
    ("tail_from_end", NonEmpty),
    ("legacy_positions_file", FilePath),
    ("file_watch", Tuning),
    (
        "on_positions_file_error",
        UnlessDefault("restart_from_beginning", &Differs("a file with an invalid position is read from its start")),
    ),
    ("decompression", OnlyOff),
];
pub const DOCKER_SOURCE: BlockSchema = &[
    ("targets forward_to relabel_rules", Link),
    ("host", Same),
    ("labels", LabelMap),
    ("refresh_interval", Tuning),
    ("http_client_config", Differs("the agent reads the logs with the connection of discovery.docker")),
];
pub const JOURNAL_SOURCE: BlockSchema = &[
    ("forward_to relabel_rules", Link),
    ("matches max_age", NonEmpty),
    ("labels", LabelMap),
    ("path", FilePath),
    ("format_as_json", Renamed("json")),
    ("legacy_position", Section(&[("file", FilePath), ("name", Same)])),
];
pub const SYSLOG_SOURCE: BlockSchema =
    &[("forward_to relabel_rules", Link), ("listener", Items("listeners", LISTENER))];
pub const LISTENER: BlockSchema = &[
    ("address", Renamed("listen_address")),
    ("protocol", Renamed("listen_protocol")),
    ("labels idle_timeout label_structured_data syslog_format use_incoming_timestamp use_rfc5424_message", Same),
    (
        "raw_format_options",
        Inline(&[("use_null_terminator_delimiter", Differs("both NUL and a newline end a message"))]),
    ),
    ("rfc3164_cisco_components", OnlyOff),
    ("max_message_length", NonEmpty),
    ("tls_config", Section(TLS)),
    ("rfc3164_default_to_current_year rfc5424_allow_empty_msg udp_queue_size udp_host_cache_size", Tuning),
];

pub const SCRAPE: BlockSchema = &[
    ("targets forward_to", Link),
    ("job_name scheme metrics_path params scrape_interval scrape_timeout scrape_protocols", NonEmpty),
    ("honor_labels honor_timestamps track_timestamps_staleness enable_compression", Same),
    ("body_size_limit sample_limit target_limit label_limit label_name_length_limit label_value_length_limit", Same),
    ("scrape_native_histograms scrape_classic_histograms", Same),
    ("native_histogram_bucket_limit native_histogram_min_bucket_factor", Same),
    ("metric_name_validation_scheme metric_name_escaping_scheme enable_protobuf_negotiation", NonEmpty),
    ("extra_metrics", Renamed("extra_scrape_metrics")),
    ("scrape_fallback_protocol", UnlessDefault("", &Renamed("fallback_scrape_protocol"))),
    ("clustering", Differs("agents do not share targets; run one, or give each its `kubernetes.node`")),
    ("convert_classic_histograms_to_nhcb enable_type_and_unit_labels start_timestamp_zero_ingestion", OnlyOff),
    ("honor_metadata scrape_failure_log_file", Tuning),
    CONNECTION,
];
pub const HOST_EXPORTER: BlockSchema = &[
    ("rootfs_path", Renamed("root")),
    ("procfs_path sysfs_path", NonEmpty),
    ("udev_data_path", UnlessDefault("/run/udev/data", &Differs("the agent reads no data of udev"))),
    (
        "bcache ethtool hwmon ipvs ntp perf powersupply runit supervisord sysctl tapestats",
        Differs("the agent lacks this collector"),
    ),
    ("cpu netstat vmstat", Differs("this collector of the agent has fixed metrics")),
    ("set_collectors enable_collectors disable_collectors", Same),
    ("include_exporter_metrics", Differs("the agent has no metrics of Go")),
    ("disk", Inline(&[("device_exclude", Renamed("exclude_disks")), ("device_include", Renamed("include_disks"))])),
    ("netdev", Inline(NETWORK_COLLECTOR)),
    ("arp netclass", Differs("the exclusions of netdev apply")),
    ("filesystem", Inline(FILESYSTEM_COLLECTOR)),
    ("systemd", Section(SYSTEMD_COLLECTOR)),
    ("textfile", Section(&[("directory", FilePath)])),
];
const NETWORK_COLLECTOR: BlockSchema = &[
    ("device_exclude", Renamed("exclude_network_devices")),
    ("device_include", Renamed("include_network_devices")),
    ("address_info", Differs("the agent lacks this metric")),
];
const SYSTEMD_COLLECTOR: BlockSchema = &[
    ("unit_include unit_exclude", Same),
    ("enable_restarts", Tuning),
    ("start_time task_metrics", Differs("the agent lacks these metrics")),
];
pub const FILESYSTEM_COLLECTOR: BlockSchema = &[
    ("fs_types_exclude", Renamed("exclude_fs_types")),
    ("mount_points_exclude", Renamed("exclude_mount_points")),
    ("mount_timeout", Tuning),
];

pub const LOG_WRITER: BlockSchema = &[
    ("endpoint", Items("endpoints", LOG_ENDPOINT)),
    ("external_labels", LabelMap),
    ("max_streams", Differs("the agent has no limit of streams")),
    ("wal", Tuning),
];
pub const LOG_ENDPOINT: BlockSchema = &[
    ("url name headers tenant_id", Same),
    ("batch_size batch_wait remote_timeout queue_config", Tuning),
    ("min_backoff_period max_backoff_period max_backoff_retries retry_on_http_429", Tuning),
    CONNECTION,
];
pub const SAMPLE_WRITER: BlockSchema =
    &[("endpoint", Items("endpoints", SAMPLE_ENDPOINT)), ("external_labels", LabelMap), ("wal", Tuning)];
pub const SAMPLE_ENDPOINT: BlockSchema = &[
    ("url name headers send_exemplars send_native_histograms", Same),
    ("sigv4 azuread google_iam", Opaque),
    ("write_relabel_config", Items("write_relabel_configs", RULE)),
    ("remote_timeout queue_config metadata_config protobuf_message round_robin_dns", Tuning),
    CONNECTION,
];
