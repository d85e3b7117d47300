//! The keys of the `otelcol` components.

use super::BlockSchema;
use super::KeyTreatment::{self, *};

const OUTPUT: (&str, KeyTreatment) =
    ("", Include(&[("output", Section(&[("logs metrics traces", NestedLink)])), ("debug_metrics", Tuning)]));

pub const OTLP_RECEIVER: BlockSchema = &[("grpc http", Section(SERVER)), OUTPUT];
const SERVER: BlockSchema = &[
    ("endpoint transport logs_url_path metrics_url_path traces_url_path", NonEmpty),
    ("cors", Inline(&[("allowed_origins", Same), ("allowed_headers exposed_headers max_age", Tuning)])),
    ("max_recv_msg_size max_request_body_size", Differs("a request may have 4 MiB, or 20 MiB decompressed")),
    ("include_metadata keepalive max_concurrent_streams read_buffer_size write_buffer_size", Tuning),
    ("compression_algorithms keep_alives_enabled idle_timeout read_header_timeout read_timeout write_timeout", Tuning),
];

pub const BATCH: BlockSchema =
    &[("timeout send_batch_size send_batch_max_size metadata_keys metadata_cardinality_limit", Tuning), OUTPUT];
pub const MEMORY_LIMITER: BlockSchema =
    &[("check_interval limit limit_percentage spike_limit spike_limit_percentage", Tuning), OUTPUT];
pub const ATTRIBUTES: BlockSchema =
    &[("action", Items("actions", &[("action key value from_attribute", Same)])), OUTPUT];
pub const TRANSFORM: BlockSchema = &[
    ("log_statements", Items("logs", STATEMENTS)),
    ("metric_statements", Items("metrics", STATEMENTS)),
    ("trace_statements", Items("traces", STATEMENTS)),
    ("error_mode", Tuning),
    OUTPUT,
];
const STATEMENTS: BlockSchema = &[("context statements", Same), ("error_mode", Tuning)];
pub const RESOURCE_DETECTION: BlockSchema =
    &[("detectors override", Same), ("system", Inline(&[("hostname_sources", Same)])), ("timeout", Tuning), OUTPUT];

pub const GRPC_EXPORTER: BlockSchema =
    &[("client", Inline(CLIENT)), ("timeout retry_on_failure sending_queue debug_metrics", Tuning)];
pub const HTTP_EXPORTER: BlockSchema = &[
    ("logs_endpoint metrics_endpoint traces_endpoint", NonEmpty),
    ("encoding", Differs("the agent keeps the sender's encoding")),
    ("", Include(GRPC_EXPORTER)),
];
const CLIENT: BlockSchema = &[
    ("endpoint proxy_url", NonEmpty),
    ("headers", LabelMap),
    ("auth", NestedLink),
    ("tls", Section(&[("insecure", Same), ("reload_interval", Tuning), ("", Include(super::sources::TLS))])),
    ("compression compression_params timeout keepalive balancer_name wait_for_ready", Tuning),
    ("read_buffer_size write_buffer_size max_idle_conns max_idle_conns_per_host max_conns_per_host", Tuning),
    ("idle_conn_timeout disable_keep_alives force_attempt_http2 http2_ping_timeout http2_read_idle_timeout", Tuning),
];
pub const SERIES_EXPORTER: BlockSchema = &[
    ("forward_to", Link),
    ("add_metric_suffixes include_scope_labels include_target_info", Same),
    ("keep_identifying_resource_attributes resource_to_telemetry_conversion", Same),
    ("include_scope_info", Differs("the agent makes no otel_scope_info")),
    ("honor_metadata", Differs("the agent sends no metadata for these series")),
    ("convert_classic_histograms_to_nhcb start_timestamp_zero_ingestion", OnlyOff),
    ("gc_frequency debug_metrics", Tuning),
];

const CREDENTIALS: BlockSchema =
    &[("username", Secret("username")), ("password", Secret("password")), ("username_file password_file", FilePath)];
pub const BASIC_CREDENTIALS: BlockSchema =
    &[("client_auth", Inline(CREDENTIALS)), ("", Include(CREDENTIALS)), ("debug_metrics", Tuning)];
pub const BEARER_CREDENTIALS: BlockSchema = &[
    ("token", Secret("credentials")),
    ("scheme", Renamed("type")),
    ("header", UnlessDefault("Authorization", &OnlyOff)),
    ("debug_metrics", Tuning),
];
pub const HEADER_CREDENTIALS: BlockSchema =
    &[("header", Items("headers", &[("key value action", Same)])), ("debug_metrics", Tuning)];
