//! Buffers recent log lines, so that Ouro can store them.

use model::lock;
use std::collections::VecDeque;
use std::fmt::{self, Write};
use std::sync::{Arc, Mutex};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::{Layer, layer::Context};

/// Maximum number of buffered lines. Older ones are dropped, so logging never blocks and the buffer stays small.
const MAX_BUFFERED_LINES: usize = 4096;

/// A line of Ouro's own log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CapturedLine {
    /// Unix nanoseconds.
    pub time: i64,
    /// `error`, `warn`, `info`, `debug` or `trace`.
    pub level: &'static str,
    /// The module that logged the line.
    pub target: String,
    /// logfmt: `msg="…" key=value …`.
    pub text: String,
}

/// The buffered lines. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct CapturedLog(Arc<Mutex<VecDeque<CapturedLine>>>);

impl CapturedLog {
    /// Removes and returns all buffered lines.
    pub fn take(&self) -> Vec<CapturedLine> {
        lock(&self.0).drain(..).collect()
    }

    fn push(&self, line: CapturedLine) {
        let mut waiting = lock(&self.0);
        if waiting.len() == MAX_BUFFERED_LINES {
            waiting.pop_front();
        }
        waiting.push_back(line);
    }
}

pub(crate) struct CaptureLayer(CapturedLog);

impl CaptureLayer {
    pub(crate) fn new() -> (CaptureLayer, CapturedLog) {
        let captured = CapturedLog::default();
        (CaptureLayer(captured.clone()), captured)
    }
}

impl<S: Subscriber> Layer<S> for CaptureLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        let mut fields = LogfmtFields::default();
        event.record(&mut fields);
        let level = match *metadata.level() {
            Level::ERROR => "error",
            Level::WARN => "warn",
            Level::INFO => "info",
            Level::DEBUG => "debug",
            Level::TRACE => "trace",
        };
        let time = model::clock::unix_nanos();
        let text = format!("level={level} msg={:?}{}", fields.message, fields.rest);
        self.0.push(CapturedLine { time, level, target: metadata.target().to_owned(), text });
    }
}

#[derive(Default)]
struct LogfmtFields {
    message: String,
    rest: String,
}

impl Visit for LogfmtFields {
    fn record_str(&mut self, field: &Field, value: &str) {
        // Writing to a string cannot fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value}"),
            name => write!(self.rest, " {name}={value:?}"),
        };
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => {
                let text = format!("{value:?}");
                match text.contains([' ', '=', '"']) && !text.starts_with('"') {
                    true => write!(self.rest, " {name}={text:?}"),
                    false => write!(self.rest, " {name}={text}"),
                }
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing_subscriber::layer::SubscriberExt;

    #[test]
    fn lines_are_logfmt_and_their_number_is_limited() {
        let (layer, captured) = CaptureLayer::new();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || {
            tracing::info!(shard = %"logs-1", rows = 3, "flushed a head");
            assert_eq!(captured.take()[0].text, "level=info msg=\"flushed a head\" shard=logs-1 rows=3");
            (0..MAX_BUFFERED_LINES + 5).for_each(|n| tracing::warn!(n, "many"));
        });
        let lines = captured.take();
        assert_eq!(lines.len(), MAX_BUFFERED_LINES);
        assert!(lines[0].text.ends_with("n=5"), "{}", lines[0].text);
        assert_eq!(lines[0].level, "warn");
    }
}
