//! Decides for each span of a request whether it is stored.

use crate::otlp::{SpanGroup, resources};
use crate::requests::copy::{MEMBERS_FIELD, ORIGIN_FIELD, SCHEMA_URL_FIELD, SpanRequestWriter, all_spans};
use crate::requests::inspect::SpanInspector;
use crate::requests::refusal::{RefusedSpan, SpanDefect};
use crate::requests::repair::{put_repaired, repair_text};
use crate::requests::schema::SpanMessage;
use encoding::error::DecodeError;
use encoding::protobuf::{put_bytes, put_message};
use model::TimeRange;
use tenancy::TraceLimits;

/// The accepted spans of a request.
#[derive(Debug, Clone, PartialEq)]
pub struct CheckedSpans {
    /// A new request, unless the original can be stored as it is.
    pub rewritten: Option<Vec<u8>>,
    pub spans: u32,
    /// Unix nanoseconds.
    pub starts: TimeRange,
    pub truncated_values: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SpanAction {
    Copy,
    Repair,
    Remove,
}

/// Checks an `ExportTraceServiceRequest`, and calls `on_refusal` for each span that it removes.
///
/// Fails only if the lists of resources, scopes and spans are malformed, or if the result has more than `max_bytes`.
/// Replaced characters make a request up to three times as long.
pub fn check_request<'a>(
    body: &'a [u8],
    limits: &'a TraceLimits,
    max_bytes: usize,
    allows_start: impl Fn(i64) -> bool,
    mut on_refusal: impl FnMut(RefusedSpan<'_>),
) -> Result<CheckedSpans, DecodeError> {
    let mut check = SpanRequestCheck::new(limits);
    for resource in resources(body) {
        let resource = resource?;
        let resource_defect = check.find_origin_defect(SpanMessage::Resource, &resource);
        for scope in resource.scopes() {
            let scope = scope?;
            let origin_defect =
                resource_defect.clone().or_else(|| check.find_origin_defect(SpanMessage::Scope, &scope));
            for span in scope.spans() {
                let span = span?;
                if let Some((source, defect)) = origin_defect.clone().or_else(|| check.accept(span, &allows_start)) {
                    check.actions.push(SpanAction::Remove);
                    on_refusal(RefusedSpan { defect: &defect, source, span });
                }
            }
        }
    }

    let checked = check.finish(body, limits.max_value_size.as_usize(), max_bytes);
    let len = checked.rewritten.as_deref().unwrap_or(body).len();
    if len > max_bytes { Err(DecodeError::TooLarge { len, limit: max_bytes }) } else { Ok(checked) }
}

struct SpanRequestCheck<'a> {
    inspector: SpanInspector<'a>,
    /// One for each span.
    actions: Vec<SpanAction>,
    has_changed_origins: bool,
    checked: CheckedSpans,
}

impl<'a> SpanRequestCheck<'a> {
    fn new(limits: &'a TraceLimits) -> SpanRequestCheck<'a> {
        SpanRequestCheck {
            inspector: SpanInspector::new(limits),
            actions: Vec::new(),
            has_changed_origins: false,
            checked: CheckedSpans { rewritten: None, spans: 0, starts: TimeRange::EMPTY, truncated_values: 0 },
        }
    }

    fn find_origin_defect(&mut self, kind: SpanMessage, group: &SpanGroup<'a>) -> Option<(SpanMessage, SpanDefect)> {
        let inspected = self.inspector.inspect_origin(kind, group);
        self.has_changed_origins |= inspected.as_ref().map_or(true, |origin| origin.needs_repair);
        self.checked.truncated_values += inspected.as_ref().map_or(0, |origin| origin.long_values);
        inspected.err().map(|defect| (kind, defect))
    }

    /// Adds a span, or returns its defect.
    fn accept(&mut self, span: &'a [u8], allows_start: impl Fn(i64) -> bool) -> Option<(SpanMessage, SpanDefect)> {
        let inspected = match self.inspector.inspect_span(span, allows_start) {
            Ok(inspected) => inspected,
            Err(defect) => return Some((SpanMessage::Span, defect)),
        };
        self.actions.push(if inspected.needs_repair { SpanAction::Repair } else { SpanAction::Copy });
        self.checked.spans += 1;
        self.checked.starts.include(inspected.head.start);
        self.checked.truncated_values += inspected.long_values;
        None
    }

    fn finish(self, body: &[u8], max_value_bytes: usize, max_bytes: usize) -> CheckedSpans {
        let is_changed = self.has_changed_origins || self.actions.iter().any(|action| *action != SpanAction::Copy);
        CheckedSpans {
            rewritten: is_changed.then(|| rewrite(body, &self.actions, max_value_bytes, max_bytes)),
            ..self.checked
        }
    }
}

/// Stops once the result has more than `max_bytes`.
fn rewrite(body: &[u8], actions: &[SpanAction], max_value_bytes: usize, max_bytes: usize) -> Vec<u8> {
    let put_origin = |out: &mut Vec<u8>, kind: SpanMessage, group: &SpanGroup<'_>| {
        put_message(out, ORIGIN_FIELD, |out| put_repaired(out, kind, group.origin, max_value_bytes));
        put_bytes(out, SCHEMA_URL_FIELD, repair_text(group.schema_url, max_value_bytes).as_bytes());
    };
    let mut writer = SpanRequestWriter::default();
    for (span, action) in all_spans(body).zip(actions) {
        match action {
            SpanAction::Copy => writer.add_span(&span, put_origin, |out| put_bytes(out, MEMBERS_FIELD, span.message)),
            SpanAction::Repair => writer.add_span(&span, put_origin, |out| {
                put_message(out, MEMBERS_FIELD, |out| {
                    put_repaired(out, SpanMessage::Span, span.message, max_value_bytes)
                });
            }),
            SpanAction::Remove => {}
        }
        if writer.body.len() > max_bytes {
            break;
        }
    }
    writer.body
}
