//! How a tenant's OTLP data is translated, and what is derived from its log lines.

use serde::{Deserialize, Serialize};

/// How OpenTelemetry attributes and names are mapped to labels, metadata and metric names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OtlpSettings {
    /// `limits.otlp.index_attributes`: resource attributes of logs that become stream labels. All others become
    /// structured metadata.
    pub index_attributes: Vec<String>,
    /// `limits.otlp.index_log_attributes`: log record attributes (and `severity_text`) that become stream labels.
    pub index_log_attributes: Vec<String>,
    /// `limits.otlp.drop_attributes`: attributes of logs and spans that are not stored: those of resources, scopes, log
    /// records, spans, events and links. A `*` at the end matches any suffix.
    pub drop_attributes: Vec<String>,
    /// `limits.otlp.naming`: how metric and label names are translated.
    pub naming: OtlpNaming,
    /// `limits.otlp.promote_resource_attributes`: resource attributes that become labels of every series.
    pub promote_resource_attributes: Vec<String>,
    /// `limits.otlp.promote_all_resource_attributes`: make all resource attributes labels of every series.
    pub promote_all_resource_attributes: bool,
    /// `limits.otlp.keep_identifying_attributes`: keep `service.name`, `service.namespace` and `service.instance.id` in
    /// `target_info`, although `job` and `instance` contain them.
    pub keep_identifying_attributes: bool,
    /// `limits.otlp.promote_scope_metadata`: add the name, version, schema and attributes of the scope to each series
    /// as `otel_scope_…` labels.
    pub promote_scope_metadata: bool,
    /// `limits.otlp.delta`: how sums and histograms with delta temporality are handled: `sum` lets `rate` and
    /// `increase` add them up, `keep` stores them as plain samples, `refuse` refuses them.
    pub delta: DeltaPolicy,
}

/// How OpenTelemetry names are translated to Prometheus names. The values are those of Prometheus's
/// `translation_strategy`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum OtlpNaming {
    /// `http.server.duration` in `s` becomes `http_server_duration_seconds`.
    #[default]
    UnderscoreEscapingWithSuffixes,
    /// `http_server_duration`
    UnderscoreEscapingWithoutSuffixes,
    /// `http.server.duration_seconds`
    NoUTF8EscapingWithSuffixes,
    /// `http.server.duration`
    NoTranslation,
}

/// How points with delta temporality are handled, which report only the change since the previous point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DeltaPolicy {
    /// Store them marked as deltas, which `rate` and `increase` add up.
    #[default]
    Sum,
    /// Refuse them, and say so in the response.
    Refuse,
    /// Store them unchanged with the type `unknown`. Query them with `sum_over_time`; `rate` and `increase` expect
    /// counters.
    Keep,
}

impl OtlpNaming {
    /// Whether characters that are invalid in classic Prometheus names become underscores.
    pub fn has_escaping(self) -> bool {
        matches!(self, OtlpNaming::UnderscoreEscapingWithSuffixes | OtlpNaming::UnderscoreEscapingWithoutSuffixes)
    }
}

impl OtlpSettings {
    /// Whether `drop_attributes` matches this key.
    #[inline]
    pub fn drops_attribute(&self, key: &[u8]) -> bool {
        self.drop_attributes.iter().any(|pattern| match pattern.as_bytes() {
            [start @ .., b'*'] => key.starts_with(start),
            whole => key == whole,
        })
    }
}

impl Default for OtlpSettings {
    fn default() -> OtlpSettings {
        // The defaults of Loki's documentation.
        let index = [
            "service.name",
            "service.namespace",
            "service.instance.id",
            "deployment.environment",
            "deployment.environment.name",
            "cloud.region",
            "cloud.availability_zone",
            "k8s.cluster.name",
            "k8s.namespace.name",
            "k8s.pod.name",
            "k8s.container.name",
            "container.name",
            "k8s.replicaset.name",
            "k8s.deployment.name",
            "k8s.statefulset.name",
            "k8s.daemonset.name",
            "k8s.cronjob.name",
            "k8s.job.name",
        ];
        OtlpSettings {
            index_attributes: index.map(str::to_owned).into(),
            index_log_attributes: Vec::new(),
            drop_attributes: Vec::new(),
            naming: OtlpNaming::default(),
            promote_resource_attributes: Vec::new(),
            promote_all_resource_attributes: false,
            keep_identifying_attributes: false,
            promote_scope_metadata: false,
            delta: DeltaPolicy::default(),
        }
    }
}

/// What is derived from log lines when they arrive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiscoverySettings {
    /// `limits.discover.pushes`: detect the levels of lines from Loki's push API when they arrive, and not only at
    /// query time. This costs CPU: each body is then parsed line by line and rewritten instead of stored as received.
    pub pushes: bool,
    /// `limits.discover.cri`: parse the CRI format of container runtimes (`2026-11-30T22:31:58Z stdout F message`) in
    /// plain lines and in lines from Loki's push API. The time becomes that of the entry, and `stdout` or `stderr`
    /// becomes the label `stream`, or metadata if the stream has that label already or has reached its label limit.
    /// Partial lines (`P`) of one push are joined up to `limits.max_line_size`. Bodies with such lines are rewritten.
    pub cri: bool,
    /// `limits.discover.service_name`: a stream without the label `service_name` gets it from the first of these labels
    /// that it has, or `unknown_service` if it has none. An empty list turns this off. A change affects a known stream
    /// once it has been idle.
    pub service_name: Vec<String>,
    /// `limits.discover.levels`: add the level of a line as the structured metadata `detected_level`. OTLP and plain
    /// lines get it on arrival, lines from Loki's push API at query time unless `pushes` is set.
    pub levels: bool,
    /// `limits.discover.level_fields`: labels, metadata, JSON fields and logfmt keys that can contain the level. In
    /// the names of labels and metadata, `_` stands for a dot.
    pub level_fields: Vec<String>,
}

impl Default for DiscoverySettings {
    fn default() -> DiscoverySettings {
        // The defaults of Loki's documentation.
        let services = [
            "service",
            "app",
            "application",
            "app_name",
            "name",
            "app_kubernetes_io_name",
            "container",
            "container_name",
            "k8s_container_name",
            "component",
            "workload",
            "job",
            "k8s_job_name",
        ];
        let levels = [
            "level",
            "LEVEL",
            "Level",
            "log.level",
            "severity",
            "SEVERITY",
            "Severity",
            "SeverityText",
            "lvl",
            "LVL",
            "Lvl",
            "severity_text",
            "Severity_Text",
            "SEVERITY_TEXT",
        ];
        DiscoverySettings {
            pushes: false,
            cri: false,
            service_name: services.map(str::to_owned).into(),
            levels: true,
            level_fields: levels.map(str::to_owned).into(),
        }
    }
}
