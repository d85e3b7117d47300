//! Buffers finished spans until they are exported.

use crate::exposition::Exposition;
use crate::traces::{self, SPAN_TARGET, TraceContext};
use model::lock;
use std::fmt;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime};
use tracing::Subscriber;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing_subscriber::{Layer, layer::Context, registry::LookupSpan};

/// Further spans are dropped, so that a slow collector never delays requests.
const MAX_BUFFERED_SPANS: usize = 8192;
const MAX_ATTRIBUTE_BYTES: usize = 2048;

#[derive(Debug)]
pub struct CapturedSpan {
    pub parent: TraceContext,
    pub id: u64,
    pub name: String,
    /// Whether this is the first span of a request in this process.
    pub is_server: bool,
    pub start: SystemTime,
    pub duration: Duration,
    /// The text `error` marks a span as failed.
    pub texts: Vec<(&'static str, String)>,
    pub numbers: Vec<(&'static str, u64)>,
}

impl CapturedSpan {
    pub(crate) fn start(parent: TraceContext, name: String) -> CapturedSpan {
        let id = rand::random_range(1..=u64::MAX);
        let start = SystemTime::now();
        let (duration, texts, numbers) = Default::default();
        CapturedSpan { parent, id, name, is_server: false, start, duration, texts, numbers }
    }

    pub(crate) fn context(&self) -> TraceContext {
        TraceContext { span_id: self.id, ..self.parent }
    }
}

impl Visit for CapturedSpan {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.numbers.push((field.name(), value));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.texts.push((field.name(), value[..value.floor_char_boundary(MAX_ATTRIBUTE_BYTES)].to_owned()));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }
}

#[derive(Debug, Default)]
pub struct CapturedSpans {
    waiting: Mutex<Vec<CapturedSpan>>,
    finished: AtomicU64,
    dropped: AtomicU64,
}

impl CapturedSpans {
    /// Removes and returns all buffered spans.
    pub fn take(&self) -> Vec<CapturedSpan> {
        std::mem::take(&mut lock(&self.waiting))
    }

    pub fn count_dropped(&self, spans: usize) {
        self.dropped.fetch_add(spans as u64, Relaxed);
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        out.counter("ouro_spans_total", "Spans of traced requests and tasks.", &[], self.finished.load(Relaxed));
        out.counter("ouro_spans_dropped_total", "Spans that could not be exported.", &[], self.dropped.load(Relaxed));
    }

    fn push(&self, span: CapturedSpan) {
        self.finished.fetch_add(1, Relaxed);
        let mut waiting = lock(&self.waiting);
        if waiting.len() < MAX_BUFFERED_SPANS { waiting.push(span) } else { self.count_dropped(1) }
    }
}

pub(crate) struct SpanLayer;

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for SpanLayer {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let Some(span) = context.span(id).filter(|span| span.metadata().target() == SPAN_TARGET) else { return };
        let parent = span.parent().and_then(|parent| parent.extensions().get().map(CapturedSpan::context));
        if let Some(parent) = parent.or_else(|| attributes.is_root().then(|| TraceContext::start(true))) {
            let mut captured = CapturedSpan::start(parent, span.name().to_owned());
            attributes.record(&mut captured);
            span.extensions_mut().insert(captured);
        }
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        if let Some(span) = context.span(id)
            && let Some(captured) = span.extensions_mut().get_mut::<CapturedSpan>()
        {
            values.record(captured);
        }
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        let captured = context.span(&id).and_then(|span| span.extensions_mut().remove::<CapturedSpan>());
        if let Some((captured, buffer)) = captured.zip(traces::captured_spans()) {
            buffer.push(CapturedSpan { duration: captured.start.elapsed().unwrap_or_default(), ..captured });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::traces::{TaskFrequency, TraceSampler};
    use tracing_subscriber::layer::SubscriberExt;

    #[test]
    fn only_sampled_requests_and_tasks_have_spans_and_their_number_is_limited() {
        let buffer = traces::start_tracing(TraceSampler { ratio: f64::MIN_POSITIVE, follows_clients: true });
        let _subscriber = tracing::subscriber::set_default(tracing_subscriber::registry().with(SpanLayer));
        let serve = |parent| {
            let request = TraceContext::for_client(parent).server_span(format_args!("GET /"));
            request.in_scope(|| drop(crate::child_span!("step", rows = 3_u64)));
        };
        let client = TraceContext { trace_id: 1, span_id: 2, is_sampled: true };
        [None, Some(TraceContext { is_sampled: false, ..client }), Some(client)].into_iter().for_each(serve);
        let [step, request] = <[_; 2]>::try_from(buffer.take()).expect("the spans of one request");
        assert_eq!((request.parent, step.parent, step.numbers), (client, request.context(), vec![("rows", 3)]));
        drop(crate::task_span!(TaskFrequency::Frequent, "evaluate"));
        crate::task_span!(TaskFrequency::Rare, "flush", rows = 2_u64).in_scope(|| drop(crate::child_span!("upload")));
        let [upload, flush] = <[_; 2]>::try_from(buffer.take()).expect("the spans of one task");
        assert_eq!((flush.parent.span_id, upload.parent, flush.numbers[0]), (0, flush.context(), ("rows", 2)));
        (0..=MAX_BUFFERED_SPANS / 2).for_each(|_| serve(Some(client)));
        assert_eq!((buffer.take().len(), buffer.dropped.load(Relaxed)), (MAX_BUFFERED_SPANS, 2));
    }
}
