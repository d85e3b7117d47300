//! The supported components, and what becomes of their attributes and blocks. All that is not listed is refused.

mod collectors;
mod otelcol;
mod sources;
mod stages;

use KeyTreatment::*;
use sources::*;
pub use stages::STAGES;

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
    /// References within a block, which stay among its keys.
    NestedLink,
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
    /// Is left out silently if it has this default, and else treated as the second field says.
    UnlessDefault(&'static str, &'static KeyTreatment),
    /// A map from the names of headers to lists of secrets.
    HeaderLists,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ComponentRole {
    /// With the key of a job that lists such discoveries.
    Discovery(&'static str),
    HostExporter,
    OwnExporter,
    ContainerExporter,
    ProbeExporter,
    TargetRules,
    FileMatch,
    LocalFile,
    FileSource,
    DockerSource,
    JournalSource,
    SyslogSource,
    PodSource,
    EventSource,
    PushSource,
    RemoteWriteSource,
    OtlpSource,
    OtlpProcessor,
    OtlpExporter {
        is_grpc: bool,
    },
    /// With the key that they have in an endpoint.
    OtlpCredentials(&'static str),
    LineExporter,
    SeriesExporter,
    /// Is left out with this warning, whatever its keys.
    Unneeded(&'static str),
    Scrape,
    LogStages,
    LogRules,
    SampleRules,
    LogWriter,
    SampleWriter,
    /// Has been reported, so references to it are not.
    Refused,
}

const PRINTER: ComponentRole = ComponentRole::Unneeded("the agent prints no rows, and takes none only to print them");
const HOST_COUNTER: ComponentRole =
    ComponentRole::Unneeded("the agent makes no traces_host_info, by which Grafana Cloud counts hosts");
const SPAN_COUNTER: ComponentRole = ComponentRole::Unneeded(
    "the agent makes no metrics of spans; Ouro computes them from the spans that it gets, with the names and \
     labels in docs/reference/span-metrics.md",
);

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
    ("loki.echo", PRINTER, &[]),
    ("loki.process", ComponentRole::LogStages, &[("forward_to", Link), ("", Stages)]),
    ("loki.relabel", ComponentRole::LogRules, RELABEL),
    ("loki.source.api", ComponentRole::PushSource, collectors::PUSH_SOURCE),
    ("loki.source.docker", ComponentRole::DockerSource, DOCKER_SOURCE),
    ("loki.source.file", ComponentRole::FileSource, FILE_SOURCE),
    ("loki.source.journal", ComponentRole::JournalSource, JOURNAL_SOURCE),
    ("loki.source.kubernetes", ComponentRole::PodSource, collectors::POD_SOURCE),
    ("loki.source.kubernetes_events", ComponentRole::EventSource, collectors::EVENT_SOURCE),
    ("loki.source.syslog", ComponentRole::SyslogSource, SYSLOG_SOURCE),
    ("loki.write", ComponentRole::LogWriter, LOG_WRITER),
    ("otelcol.auth.basic", ComponentRole::OtlpCredentials("basic_auth"), otelcol::BASIC_CREDENTIALS),
    ("otelcol.auth.bearer", ComponentRole::OtlpCredentials("authorization"), otelcol::BEARER_CREDENTIALS),
    ("otelcol.auth.headers", ComponentRole::OtlpCredentials("headers"), otelcol::HEADER_CREDENTIALS),
    ("otelcol.connector.host_info", HOST_COUNTER, &[]),
    ("otelcol.connector.servicegraph", SPAN_COUNTER, &[]),
    ("otelcol.connector.spanmetrics", SPAN_COUNTER, &[]),
    ("otelcol.exporter.debug", PRINTER, &[]),
    ("otelcol.exporter.loki", ComponentRole::LineExporter, &[("forward_to", Link)]),
    ("otelcol.exporter.otlp", ComponentRole::OtlpExporter { is_grpc: true }, otelcol::GRPC_EXPORTER),
    ("otelcol.exporter.otlphttp", ComponentRole::OtlpExporter { is_grpc: false }, otelcol::HTTP_EXPORTER),
    ("otelcol.exporter.prometheus", ComponentRole::SeriesExporter, otelcol::SERIES_EXPORTER),
    ("otelcol.processor.attributes", ComponentRole::OtlpProcessor, otelcol::ATTRIBUTES),
    ("otelcol.processor.batch", ComponentRole::OtlpProcessor, otelcol::BATCH),
    ("otelcol.processor.memory_limiter", ComponentRole::OtlpProcessor, otelcol::MEMORY_LIMITER),
    ("otelcol.processor.resourcedetection", ComponentRole::OtlpProcessor, otelcol::RESOURCE_DETECTION),
    ("otelcol.processor.transform", ComponentRole::OtlpProcessor, otelcol::TRANSFORM),
    ("otelcol.receiver.otlp", ComponentRole::OtlpSource, otelcol::OTLP_RECEIVER),
    ("prometheus.exporter.blackbox", ComponentRole::ProbeExporter, collectors::PROBE_EXPORTER),
    ("prometheus.exporter.cadvisor", ComponentRole::ContainerExporter, collectors::CONTAINER_EXPORTER),
    ("prometheus.exporter.self", ComponentRole::OwnExporter, &[]),
    ("prometheus.exporter.unix", ComponentRole::HostExporter, HOST_EXPORTER),
    ("prometheus.receive_http", ComponentRole::RemoteWriteSource, collectors::REMOTE_WRITE_SOURCE),
    ("prometheus.relabel", ComponentRole::SampleRules, RELABEL),
    ("prometheus.remote_write", ComponentRole::SampleWriter, SAMPLE_WRITER),
    ("prometheus.scrape", ComponentRole::Scrape, SCRAPE),
];

/// These configure Alloy's own process.
pub const PROCESS_BLOCKS: [&str; 4] = ["logging", "tracing", "livedebugging", "http"];

/// What to do about a refused name that begins like this. The first row that fits counts.
pub const ADVICE: &[(&str, &str)] = &[
    ("import.", "the agent runs no modules"),
    ("declare", "the agent runs no modules"),
    ("loki.source.podlogs", "use `kubernetes.logs` in the agent's own file"),
    ("prometheus.operator.", "use `kubernetes` in the agent's own file"),
    ("prometheus.exporter.statsd", "use `statsd` in the agent's own file"),
    ("prometheus.exporter.", "run the exporter as a program, and scrape it"),
    ("pyroscope.", "Ouro stores no profiles; keep these components in Alloy"),
    ("stage.metrics", "make the metric with a LogQL recording rule"),
    ("", "see docs/reference/agent/alloy.md"),
];
