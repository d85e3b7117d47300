//! Content negotiation, as in <https://prometheus.io/docs/instrumenting/content_negotiation/>.

use exposition::ExpositionFormat;
use std::str::FromStr;

const PROTOBUF_TYPE: &str = "application/vnd.google.protobuf";
const OPEN_METRICS_TYPE: &str = "application/openmetrics-text";
const TEXT_TYPE: &str = "text/plain";

/// A value of `scrape_protocols`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScrapeProtocol {
    Protobuf,
    OpenMetrics1,
    OpenMetrics0,
    Text1,
    Text0,
}

/// How a target is asked to write names with other characters than letters, digits, `_` and `:`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameEscaping {
    AllowUtf8,
    Underscores,
    Dots,
    Values,
}

impl ScrapeProtocol {
    /// By preference.
    pub(super) const ALL: [ScrapeProtocol; 5] =
        [Self::Protobuf, Self::OpenMetrics1, Self::OpenMetrics0, Self::Text1, Self::Text0];

    fn name(self) -> &'static str {
        match self {
            Self::Protobuf => "PrometheusProto",
            Self::OpenMetrics1 => "OpenMetricsText1.0.0",
            Self::OpenMetrics0 => "OpenMetricsText0.0.1",
            Self::Text1 => "PrometheusText1.0.0",
            Self::Text0 => "PrometheusText0.0.4",
        }
    }

    fn media_type(self, escaping: NameEscaping) -> String {
        match self {
            Self::Protobuf => format!("{PROTOBUF_TYPE};proto=io.prometheus.client.MetricFamily;encoding=delimited"),
            Self::OpenMetrics1 => format!("{OPEN_METRICS_TYPE};version=1.0.0;escaping={}", escaping.name()),
            Self::OpenMetrics0 => format!("{OPEN_METRICS_TYPE};version=0.0.1"),
            Self::Text1 => format!("{TEXT_TYPE};version=1.0.0;escaping={}", escaping.name()),
            Self::Text0 => format!("{TEXT_TYPE};version=0.0.4"),
        }
    }

    /// Returns the header `Accept` for protocols by preference.
    pub(super) fn accept_header(protocols: &[ScrapeProtocol], escaping: NameEscaping) -> String {
        let weights = (2..=Self::ALL.len() + 1).rev();
        let offer = |(protocol, weight): (&Self, usize)| format!("{};q=0.{weight},", protocol.media_type(escaping));
        protocols.iter().zip(weights).map(offer).collect::<String>() + "*/*;q=0.1"
    }

    /// Returns the format of a response. This protocol is the fallback for a type that is not known.
    pub(crate) fn format_of(self, content_type: &str) -> ExpositionFormat {
        let media_type = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        match (media_type.as_str(), self) {
            (PROTOBUF_TYPE, _) => ExpositionFormat::Protobuf,
            (OPEN_METRICS_TYPE, _) => ExpositionFormat::OpenMetrics,
            (TEXT_TYPE, _) | (_, Self::Text0 | Self::Text1) => ExpositionFormat::Text,
            (_, Self::OpenMetrics0 | Self::OpenMetrics1) => ExpositionFormat::OpenMetrics,
            (_, Self::Protobuf) => ExpositionFormat::Protobuf,
        }
    }
}

impl FromStr for ScrapeProtocol {
    type Err = String;
    fn from_str(name: &str) -> Result<ScrapeProtocol, String> {
        let found = Self::ALL.into_iter().find(|protocol| protocol.name() == name);
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}

impl NameEscaping {
    const ALL: [NameEscaping; 4] = [Self::AllowUtf8, Self::Underscores, Self::Dots, Self::Values];

    fn name(self) -> &'static str {
        match self {
            Self::AllowUtf8 => "allow-utf-8",
            Self::Underscores => "underscores",
            Self::Dots => "dots",
            Self::Values => "values",
        }
    }
}

impl FromStr for NameEscaping {
    type Err = String;
    fn from_str(name: &str) -> Result<NameEscaping, String> {
        let found = Self::ALL.into_iter().find(|escaping| escaping.name() == name);
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}
