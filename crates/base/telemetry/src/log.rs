//! Starts logging to standard error, with a bounded copy for Ouro itself.

use crate::audit::AUDIT_TARGET;
use crate::log_capture::{CaptureLayer, CapturedLog};
use crate::log_level;
use crate::span_capture::SpanLayer;
use crate::traces::SPAN_TARGET;
use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::io::IsTerminal;
use tracing_subscriber::{EnvFilter, Layer, filter::filter_fn, layer::SubscriberExt, util::SubscriberInitExt};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LogSettings {
    /// `log.level`: minimum level: error, warn, info, debug, trace or off. Also accepts `target=level` pairs in the
    /// syntax of tracing's filters.
    pub level: String,
    /// `log.format`: `text` for people or `json` for machines.
    pub format: LogFormat,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable lines.
    Text,
    /// One JSON object per line.
    Json,
}

impl Default for LogSettings {
    fn default() -> LogSettings {
        LogSettings { level: "info".into(), format: LogFormat::Text }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum LogSetupError {
    #[error(transparent)]
    Settings(#[from] InvalidSetting),
    #[error("logging was already started in this process")]
    AlreadyStarted,
}

impl LogSettings {
    /// Validates the level.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        self.to_filter().map(drop)
    }

    fn to_filter(&self) -> Result<EnvFilter, InvalidSetting> {
        let read = log_level::parse_filter(&self.level).and_then(|text| {
            // rmcp logs several lines for each request, with texts of the client.
            let directives = format!("{AUDIT_TARGET}=info,{SPAN_TARGET}=info,rmcp=off,{text}");
            EnvFilter::try_new(directives).map_err(|e| e.to_string())
        });
        read.map_err(|why| InvalidSetting::new("log.level", format!("{:?}: {why}", self.level)))
    }
}

/// Starts logging for this process. The returned buffer receives the same lines as standard error.
pub fn start_log(settings: &LogSettings) -> Result<CapturedLog, LogSetupError> {
    let filter = settings.to_filter()?;
    let (layer, captured) = CaptureLayer::new();
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let printed = match settings.format {
        LogFormat::Json => lines.json().flatten_event(true).boxed(),
        LogFormat::Text => lines.compact().with_target(false).with_ansi(std::io::stderr().is_terminal()).boxed(),
    };
    // A line looks the same whether or not its request is traced.
    let printed = printed.with_filter(filter_fn(|metadata| metadata.is_event()));
    // Only as the last layer does `filter` set the maximum level, below which events cost nothing.
    let started = tracing_subscriber::registry().with(printed).with(layer).with(SpanLayer).with(filter).try_init();
    started.map(|()| captured).map_err(|_| LogSetupError::AlreadyStarted)
}
