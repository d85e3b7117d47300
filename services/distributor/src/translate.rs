//! Converts every format to one that shards store: a Loki push, a remote write, or spans in OTLP's protobuf.

use crate::body::{DecodedLines, InflatedBody, PushContent, SentryPush};
use crate::checked_push::RefusalSummary;
use crate::counters::DistributorCounters;
use crate::discard::DiscardReason;
use crate::error::PushError;
use crate::redaction::{redact_byte_values, redact_push, redact_series, redact_spans, redacts_while_reading};
use crate::redactors::RedactorCache;
use crate::routed_batch::BodyShard;
use crate::time_rules::TimeUnit;
use bytes::Bytes;
use encoding::error::DecodeError;
use http_server::otlp::OtlpProtocol;
use log_stages::RedactionRun;
use model::Signal;
use model::clock::unix_nanos;
use spans::requests::zipkin;
use std::sync::Arc;
use tenancy::{TenantAccess, TenantLimits, WriteAccess};
use wire::batch::BodyFormat;
use wire::conversion_limit::ConversionLimit;
use wire::loki::{LokiJsonBody, UnwrappedCri};
use wire::otlp::{self, OtlpJsonBody, OtlpSignal, logs};
use wire::prometheus::RemoteWriteVersion;

/// A body in a format that shards store, not yet checked.
pub struct TranslatedPush {
    pub kind: PushKind,
    /// The unit of times in the original body.
    pub sent_unit: TimeUnit,
    pub body: Vec<u8>,
    /// The body as received, if it was compressed by snappy and its content equals `body`.
    pub payload: Option<Bytes>,
    /// Rows that could not be converted.
    pub refused: RefusalSummary,
    /// Whether `body` was created by the conversion.
    pub is_new: bool,
    /// Only for plain lines that are not divided among shards.
    pub body_shard: Option<Arc<BodyShard>>,
    /// See [`UnwrappedCri::continued_entries`].
    pub continued_entries: Vec<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PushKind {
    Loki,
    /// The conversion had an empty result. There is nothing to store, and that is not an error.
    NoLines,
    RemoteWrite(RemoteWriteVersion),
    Spans,
}

impl PushKind {
    /// The format in which the push is logged.
    pub fn format(self) -> BodyFormat {
        match self {
            PushKind::Loki | PushKind::NoLines => BodyFormat::LokiPush,
            PushKind::RemoteWrite(version) => version.format(),
            PushKind::Spans => BodyFormat::Opaque(Signal::Traces),
        }
    }
}

/// Converts a body, and redacts it. That precedes the checks, which can cut a text within a match.
pub fn translate(
    content: PushContent,
    inflated: InflatedBody,
    admitted: &TenantAccess<WriteAccess>,
    redactors: &RedactorCache,
    counters: &DistributorCounters,
) -> Result<TranslatedPush, PushError> {
    let limits = admitted.limits();
    let is_redacted = matches!(content, PushContent::Lines(_)) && redacts_while_reading(limits);
    let redactor =
        if is_redacted || !limits.redact.covers(content.signal()) { None } else { redactors.find(limits)? };
    let Some(redactor) = redactor else { return convert_format(content, inflated, admitted, None) };
    let mut run = redactor.start_run();
    let translated = convert_format(content, inflated, admitted, Some(&mut run))?;
    counters.count_redactions(admitted.tenant(), &run.into_match_counts());

    let limit = limits.max_push_inflated.as_usize();
    let body = &translated.body;
    let failed = |error| translation_error(error, admitted);
    let redacted = match translated.kind {
        PushKind::NoLines => return Ok(translated),
        PushKind::Loki => with_sanitized_retry(body, admitted, |body| {
            redact_push(&redactor, body, &translated.continued_entries, limit)
        })?,
        PushKind::RemoteWrite(version) => redact_series(&redactor, body, version, limit).map_err(failed)?,
        PushKind::Spans => redact_spans(&redactor, body, limit).map_err(failed)?,
    };
    counters.count_redactions(admitted.tenant(), &redacted.match_counts);
    Ok(match redacted.changed {
        Some(body) => TranslatedPush { body, payload: None, is_new: true, ..translated },
        None => translated,
    })
}

/// `redaction` is for what the conversion would hide from the rules.
fn convert_format(
    content: PushContent,
    inflated: InflatedBody,
    admitted: &TenantAccess<WriteAccess>,
    redaction: Option<&mut RedactionRun<'_>>,
) -> Result<TranslatedPush, PushError> {
    let InflatedBody { body, payload } = inflated;
    let new = |kind, body| TranslatedPush::new(kind, body, RefusalSummary::default());
    Ok(match content {
        PushContent::LokiProtobuf => match add_wanted_fields(&body, admitted)? {
            Some(push) => push,
            None => TranslatedPush { payload, is_new: false, ..new(PushKind::Loki, body) },
        },
        PushContent::LokiJson => {
            let LokiJsonBody { body, refused, first_error } =
                convert_json(body, admitted, wire::loki::from_json_within)?;
            let refused = RefusalSummary::from_reason(DiscardReason::InvalidEntry, refused, first_error);
            let kind = if body.is_empty() && !refused.is_empty() { PushKind::NoLines } else { PushKind::Loki };
            let found = add_wanted_fields(&body, admitted)?;
            TranslatedPush { kind, refused, ..found.unwrap_or_else(|| new(kind, body)) }
        }
        PushContent::RemoteWrite(version) => {
            let sent_unit = TimeUnit::Milliseconds;
            TranslatedPush { payload, sent_unit, is_new: false, ..new(PushKind::RemoteWrite(version), body) }
        }
        PushContent::Lines(lines) => translate_lines(&lines, admitted)?,
        PushContent::Otlp { signal, protocol: OtlpProtocol::Json } => {
            let converted = convert_json(body, admitted, |json, limit| otlp::from_json_within(json, signal, limit))?;
            translate_json(signal, converted, admitted, redaction)?
        }
        PushContent::Otlp { signal, .. } => {
            translate_otlp(signal, InflatedBody { body, payload }, admitted, redaction)?
        }
        PushContent::Zipkin => {
            let converted = convert_json(body, admitted, |json, limit| zipkin::translate(json, unix_nanos(), limit))?;
            let translated = translate_json(OtlpSignal::Traces, converted, admitted, redaction)?;
            TranslatedPush { sent_unit: TimeUnit::Microseconds, ..translated }
        }
        PushContent::Sentry(push) => translate_sentry(&push, &body, admitted)?,
    })
}

impl TranslatedPush {
    /// A newly created body, with times in nanoseconds.
    fn new(kind: PushKind, body: Vec<u8>, refused: RefusalSummary) -> TranslatedPush {
        TranslatedPush {
            kind,
            sent_unit: TimeUnit::Nanoseconds,
            body,
            payload: None,
            refused,
            is_new: true,
            body_shard: None,
            continued_entries: Vec::new(),
        }
    }
}

/// Converts JSON to at most `limits.max_push_inflated` of protobuf, and frees it before the next step.
fn convert_json<T, E: Into<PushError>>(
    json: Vec<u8>,
    admitted: &TenantAccess<WriteAccess>,
    convert: impl FnOnce(&[u8], &ConversionLimit) -> Result<T, E>,
) -> Result<T, PushError> {
    let max_bytes = admitted.limits().max_push_inflated.as_usize();
    let converted = ConversionLimit::apply(&json, max_bytes, |limit| convert(&json, limit));
    converted.map_err(|error| translation_error(error, admitted))?.map_err(Into::into)
}

/// Converts an OTLP request that was made from JSON.
fn translate_json(
    signal: OtlpSignal,
    OtlpJsonBody { body, refused, first_error }: OtlpJsonBody,
    admitted: &TenantAccess<WriteAccess>,
    redaction: Option<&mut RedactionRun<'_>>,
) -> Result<TranslatedPush, PushError> {
    let mut translated = translate_otlp(signal, InflatedBody { body, payload: None }, admitted, redaction)?;
    let reason = if signal == OtlpSignal::Traces { DiscardReason::InvalidSpan } else { DiscardReason::InvalidEntry };
    translated.refused.merge_earlier(RefusalSummary::from_reason(reason, refused, first_error));
    Ok(TranslatedPush { is_new: true, ..translated })
}

/// Converts an OTLP request. Invalid UTF-8 is replaced: senders written in C and C++ do not check it. Spans need no
/// conversion, and their check replaces it.
fn translate_otlp(
    signal: OtlpSignal,
    InflatedBody { mut body, payload }: InflatedBody,
    admitted: &TenantAccess<WriteAccess>,
    redaction: Option<&mut RedactionRun<'_>>,
) -> Result<TranslatedPush, PushError> {
    if signal == OtlpSignal::Traces {
        let spans = TranslatedPush::new(PushKind::Spans, body, RefusalSummary::default());
        return Ok(TranslatedPush { payload, is_new: false, ..spans });
    }
    let convert = |body: &[u8]| match signal {
        OtlpSignal::Metrics => translate_otlp_metrics(body, admitted.limits()),
        _ => translate_otlp_logs(body, admitted.limits()),
    };
    if let Some(run) = redaction {
        let limit = admitted.limits().max_push_inflated.as_usize();
        body = redact_byte_values(run, &body, signal, limit).map_err(|error| translation_error(error, admitted))?;
    }
    let made = match convert(&body) {
        Err(DecodeError::Utf8) => otlp::sanitize(&body, signal).and_then(|body| convert(&body)),
        made => made,
    };
    made.map_err(|error| translation_error(error, admitted))
}

fn translate_otlp_logs(body: &[u8], limits: &TenantLimits) -> Result<TranslatedPush, DecodeError> {
    let limit = limits.max_push_inflated.as_usize();
    let mapping = logs::LogMapping { otlp: &limits.otlp, discover: &limits.discover, now: unix_nanos(), limit };
    let body = logs::translate(body, mapping)?;
    let kind = if body.is_empty() { PushKind::NoLines } else { PushKind::Loki };
    Ok(TranslatedPush::new(kind, body, RefusalSummary::default()))
}

fn translate_otlp_metrics(body: &[u8], limits: &TenantLimits) -> Result<TranslatedPush, DecodeError> {
    let limit = limits.max_push_inflated.as_usize();
    let translated = otlp::metrics::translate(body, &limits.otlp, unix_nanos() / 1_000_000, limit)?;
    let refused = RefusalSummary::from_reason(DiscardReason::NotTranslated, translated.refused, translated.first_error);
    Ok(TranslatedPush::new(PushKind::RemoteWrite(RemoteWriteVersion::V2), translated.body, refused))
}

fn translate_sentry(
    push: &SentryPush,
    body: &[u8],
    admitted: &TenantAccess<WriteAccess>,
) -> Result<TranslatedPush, PushError> {
    let lines = sentry::translate(&push.format, body, &push.application, unix_nanos())?;
    if let Some(id) = lines.event_id {
        push.event_id.get_or_init(|| id);
    }
    if let Some(warning) = lines.warning {
        push.warning.get_or_init(|| (admitted.tenant().clone(), warning));
    }
    let first_error = lines.refused.first().map(ToString::to_string);
    let refused = RefusalSummary::from_reason(DiscardReason::InvalidEntry, lines.refused.len() as u64, first_error);
    if lines.body.is_empty() {
        return Ok(TranslatedPush::new(PushKind::NoLines, Vec::new(), refused));
    }
    Ok(TranslatedPush::new(PushKind::Loki, discover_fields(&lines.body, admitted)?, refused))
}

fn translate_lines(lines: &DecodedLines, admitted: &TenantAccess<WriteAccess>) -> Result<TranslatedPush, PushError> {
    let DecodedLines { labels, batch, body_shard, .. } = lines;
    let limits = admitted.limits();
    // The level of a container's line is known only once the line is unwrapped.
    let unwrapped = if limits.discover.cri { unwrap_cri(&batch.encode_push(labels, None), admitted)? } else { None };
    let (body, continued_entries) = match unwrapped {
        Some(unwrapped) => (discover_fields(&unwrapped.body, admitted)?, unwrapped.continued_entries),
        None => (batch.encode_discovered_push(labels, &limits.discover), Vec::new()),
    };

    let limit = limits.max_push_inflated.as_usize();
    if body.len() > limit {
        return Err(translation_error(DecodeError::TooLarge { len: body.len(), limit }, admitted));
    }
    let push = TranslatedPush::new(PushKind::Loki, body, RefusalSummary::default());
    Ok(TranslatedPush { body_shard: body_shard.clone(), continued_entries, ..push })
}

/// Adds to a push of Loki's API what the tenant's settings ask for: parsed CRI lines and discovered fields. `None` if
/// the body does not change.
fn add_wanted_fields(body: &[u8], admitted: &TenantAccess<WriteAccess>) -> Result<Option<TranslatedPush>, PushError> {
    let (mut changed, continued_entries) = match unwrap_cri(body, admitted)? {
        Some(unwrapped) => (Some(unwrapped.body), unwrapped.continued_entries),
        None => (None, Vec::new()),
    };
    if admitted.limits().discover.pushes {
        changed = Some(discover_fields(changed.as_deref().unwrap_or(body), admitted)?);
    }
    let push = changed.map(|body| TranslatedPush::new(PushKind::Loki, body, RefusalSummary::default()));
    Ok(push.map(|push| TranslatedPush { continued_entries, ..push }))
}

/// Parses lines in the CRI format of container runtimes, if the tenant enables that. `None` if there are none.
fn unwrap_cri(body: &[u8], admitted: &TenantAccess<WriteAccess>) -> Result<Option<UnwrappedCri>, PushError> {
    let limits = admitted.limits();
    match limits.discover.cri {
        true => with_sanitized_retry(body, admitted, |body| wire::loki::unwrap_cri(body, limits)),
        false => Ok(None),
    }
}

/// Adds the fields that are discovered in the lines of a push.
fn discover_fields(body: &[u8], admitted: &TenantAccess<WriteAccess>) -> Result<Vec<u8>, PushError> {
    let limits = admitted.limits();
    let limit = limits.max_push_inflated.as_usize();
    with_sanitized_retry(body, admitted, |body| wire::loki::add_discovered_fields(body, &limits.discover, limit))
}

/// Calls `make` with a body. If the body has invalid UTF-8, replaces that and calls `make` again.
fn with_sanitized_retry<T>(
    body: &[u8],
    admitted: &TenantAccess<WriteAccess>,
    make: impl Fn(&[u8]) -> Result<T, DecodeError>,
) -> Result<T, PushError> {
    let made = match make(body) {
        Err(DecodeError::Utf8) => make(&wire::loki::sanitize(body).map_err(PushError::Body)?),
        made => made,
    };
    made.map_err(|error| translation_error(error, admitted))
}

/// Converts the error of a body that exceeds its limit after conversion, or another decode error.
pub fn translation_error(error: DecodeError, admitted: &TenantAccess<WriteAccess>) -> PushError {
    match error {
        DecodeError::TooLarge { len, limit } => PushError::TranslatedTooLarge {
            tenant: admitted.tenant().clone(),
            len: model::ByteSize(len as u64),
            limit: model::ByteSize(limit as u64),
        },
        error => PushError::Body(error),
    }
}
