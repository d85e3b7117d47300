//! Divides the spans of requests into tables of the size of a row group.

use crate::error::TraceStoreError;
use crate::settings::{MAX_GROUP_KEYS, TraceStoreSettings};
use spans::otlp::{self, SpanGroup};
use spans::{GatheredSpans, SpanBatch};

/// Passes each table to `emit`. After an error, it must be dropped.
pub(super) struct BodyCutter<'s, E> {
    settings: &'s TraceStoreSettings,
    emit: E,
    batch: SpanBatch,
    /// The size of what `batch` has, as OTLP.
    bytes: usize,
    /// The part of `bytes` that an earlier table has too: the resource and scope that its end has cut.
    repeated_bytes: usize,
    /// The row in `batch` of the current resource.
    resource_row: Option<i64>,
}

impl<'s, E: FnMut(GatheredSpans) -> Result<(), TraceStoreError>> BodyCutter<'s, E> {
    pub fn new(settings: &'s TraceStoreSettings, expected_spans: usize, emit: E) -> BodyCutter<'s, E> {
        let batch = SpanBatch::with_capacity(expected_spans.min(settings.group_rows as usize));
        BodyCutter { settings, emit, batch, bytes: 0, repeated_bytes: 0, resource_row: None }
    }

    /// Adds the request of log entry `index`.
    pub fn add_body(&mut self, index: u64, body: &[u8]) -> Result<(), TraceStoreError> {
        let invalid = |source| TraceStoreError::InvalidBody { index, source };
        for resource in otlp::resources(body) {
            let resource = resource.map_err(invalid)?;
            self.resource_row = None;
            for scope in resource.scopes() {
                self.add_scope(index, &resource, &scope.map_err(invalid)?)?;
            }
        }
        Ok(())
    }

    fn add_scope(
        &mut self,
        index: u64,
        resource: &SpanGroup<'_>,
        scope: &SpanGroup<'_>,
    ) -> Result<(), TraceStoreError> {
        let invalid = |source| TraceStoreError::InvalidBody { index, source };
        let mut scope_row = None;
        for span in scope.spans() {
            let span = span.map_err(invalid)?;
            if self.is_full() {
                self.emit_table()?;
                self.repeated_bytes = origin_bytes(resource) + origin_bytes(scope);
                scope_row = None;
            }
            if self.resource_row.is_none() {
                self.resource_row = Some(self.batch.add_resource(resource).map_err(invalid)?);
                self.bytes += origin_bytes(resource);
            }
            if scope_row.is_none() {
                scope_row = Some(self.batch.add_scope(scope).map_err(invalid)?);
                self.bytes += origin_bytes(scope);
            }
            let resource_row = self.resource_row.unwrap_or_default();
            self.batch.add_span(span, resource_row, scope_row.unwrap_or_default()).map_err(invalid)?;
            self.bytes += span.len();
        }
        Ok(())
    }

    fn is_full(&self) -> bool {
        let is_large =
            self.bytes as u64 >= self.settings.row_group.0 || self.batch.attribute_key_count() >= MAX_GROUP_KEYS;
        // Otherwise a huge resource would be stored again for each of its spans.
        let is_mostly_new = self.bytes >= 2 * self.repeated_bytes;
        self.batch.span_count() >= self.settings.group_rows as usize || (is_large && is_mostly_new)
    }

    fn emit_table(&mut self) -> Result<(), TraceStoreError> {
        let batch = std::mem::take(&mut self.batch);
        self.bytes = 0;
        self.resource_row = None;
        if batch.span_count() == 0 { Ok(()) } else { (self.emit)(batch.finish()) }
    }

    pub fn finish(mut self) -> Result<(), TraceStoreError> {
        self.emit_table()
    }
}

fn origin_bytes(group: &SpanGroup<'_>) -> usize {
    group.origin.len() + group.schema_url.len()
}
