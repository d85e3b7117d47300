//! Decides which requests and tasks are traced, and continues traces across processes by W3C Trace Context.
//!
//! Only sampled requests have spans. For all others, [`child_span!`](crate::child_span) costs one thread-local lookup.

use crate::span_capture::{CapturedSpan, CapturedSpans};
use std::fmt;
use std::sync::OnceLock;
use tracing::Span;
use tracing::field::Empty;
use tracing_subscriber::registry::{LookupSpan, Registry};

pub const TRACEPARENT_HEADER: &str = "traceparent";
pub const REQUEST_ID_HEADER: &str = "x-request-id";
/// A request with this header is not traced. Pushes of own telemetry have it, or each would cause another.
pub const UNTRACED_HEADER: &str = "x-ouro-untraced";
/// The `tracing` target of exported spans. It is enabled at every `log.level`.
pub const SPAN_TARGET: &str = "traces";

/// Set if this process exports spans. Global, like the subscriber of `tracing` that fills it.
static TRACER: OnceLock<(TraceSampler, CapturedSpans)> = OnceLock::new();

/// Creates a span if the current request is traced. Takes a name and fields, like `tracing::info_span!`.
#[macro_export]
macro_rules! child_span {
    ($($name_and_fields:tt)+) => {
        match $crate::traces::TraceContext::current() {
            Some(_) => ::tracing::info_span!(target: $crate::traces::SPAN_TARGET, $($name_and_fields)+),
            None => ::tracing::Span::none(),
        }
    };
}

/// Starts a trace for work that no request causes, if it is sampled. Takes a [`TaskFrequency`], a name and fields.
#[macro_export]
macro_rules! task_span {
    ($frequency:expr, $($name_and_fields:tt)+) => {
        match $crate::traces::sample_task($frequency) {
            true => ::tracing::info_span!(target: $crate::traces::SPAN_TARGET, parent: None, $($name_and_fields)+),
            false => ::tracing::Span::none(),
        }
    };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TaskFrequency {
    /// Each run is traced, unless the sampler's ratio is 0.
    Rare,
    /// Runs are sampled like requests.
    Frequent,
}

/// Decides whether a run of a task is traced.
pub fn sample_task(frequency: TaskFrequency) -> bool {
    TRACER.get().is_some_and(|(sampler, _)| match frequency {
        TaskFrequency::Rare => sampler.ratio > 0.0,
        TaskFrequency::Frequent => rand::random::<f64>() < sampler.ratio,
    })
}

#[derive(Debug, Clone, Copy)]
pub struct TraceSampler {
    /// The share of requests that start a trace, from 0 to 1.
    pub ratio: f64,
    /// Whether to trace all requests that their client has sampled.
    pub follows_clients: bool,
}

/// Turns tracing on for this process, and returns the buffer that receives finished spans.
pub fn start_tracing(sampler: TraceSampler) -> &'static CapturedSpans {
    &TRACER.get_or_init(|| (sampler, CapturedSpans::default())).1
}

/// `None` if tracing is off.
pub fn captured_spans() -> Option<&'static CapturedSpans> {
    TRACER.get().map(|(_, spans)| spans)
}

/// A position in a trace. It is displayed as the header `traceparent`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TraceContext {
    pub trace_id: u128,
    /// 0 before the first span.
    pub span_id: u64,
    pub is_sampled: bool,
}

impl TraceContext {
    /// Parses a `traceparent`. Versions after 00 may have more fields.
    pub fn parse(header: &[u8]) -> Option<TraceContext> {
        let mut fields = str::from_utf8(header).ok()?.split('-');
        let mut read_hex = |digits: usize| {
            let field = fields.next().filter(|field| field.len() == digits && !field.starts_with('+'))?;
            u128::from_str_radix(field, 16).ok()
        };
        let version = read_hex(2)?;
        let trace_id = read_hex(32)?;
        let span_id = read_hex(16)? as u64;
        let flags = read_hex(2)?;
        let is_valid = version != 0xff && trace_id != 0 && span_id != 0 && (version > 0 || fields.next().is_none());
        is_valid.then_some(TraceContext { trace_id, span_id, is_sampled: flags & 1 == 1 })
    }

    pub(crate) fn start(is_sampled: bool) -> TraceContext {
        TraceContext { trace_id: rand::random(), span_id: 0, is_sampled }
    }

    /// Continues the trace of a client or starts one, and decides whether it is sampled.
    pub fn for_client(parent: Option<TraceContext>) -> TraceContext {
        let context = parent.unwrap_or_else(|| TraceContext::start(false));
        let is_sampled = TRACER.get().is_some_and(|(sampler, _)| {
            context.is_sampled && sampler.follows_clients || rand::random::<f64>() < sampler.ratio
        });
        TraceContext { is_sampled, ..context }
    }

    /// `None` outside of traced requests.
    pub fn current() -> Option<TraceContext> {
        TRACER.get()?;
        Span::current().with_subscriber(|(id, dispatch)| {
            let span = dispatch.downcast_ref::<Registry>()?.span(id)?;
            span.extensions().get::<CapturedSpan>().map(CapturedSpan::context)
        })?
    }

    /// Creates the first span of a request in this process, if the request is sampled.
    pub fn server_span(self, name: fmt::Arguments<'_>) -> Span {
        if !self.is_sampled || TRACER.get().is_none() {
            return Span::none();
        }
        let span = tracing::info_span!(
            target: SPAN_TARGET,
            parent: None,
            "request",
            request_id = Empty,
            http.response.status_code = Empty,
            error = Empty,
        );
        span.with_subscriber(|(id, dispatch)| {
            if let Some(span) = dispatch.downcast_ref::<Registry>().and_then(|registry| registry.span(id)) {
                span.extensions_mut()
                    .replace(CapturedSpan { is_server: true, ..CapturedSpan::start(self, name.to_string()) });
            }
        });
        span
    }
}

impl fmt::Display for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-{:02x}", self.trace_id, self.span_id, u8::from(self.is_sampled))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_headers_are_continued() {
        let context = TraceContext { trace_id: 0xab, span_id: 0xcd, is_sampled: true };
        let valid = context.to_string();
        for (header, want) in [
            (valid.clone(), Some(context)),
            (valid.replace("-01", "-02"), Some(TraceContext { is_sampled: false, ..context })),
            (valid.replacen("00", "01", 1) + "-more", Some(context)),
            (valid.clone() + "-more", None),
            (valid.replacen("00", "ff", 1), None),
            (valid.replace("ab", "00"), None),
            (valid.replace("cd", "00"), None),
            (valid.replace("ab", "é"), None),
            (valid.replace("ab", "abc"), None),
            (String::new(), None),
        ] {
            assert_eq!(TraceContext::parse(header.as_bytes()), want, "{header}");
        }
    }
}
