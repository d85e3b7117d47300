//! Writes the spans of a trace into a body.

use super::streamed_body::StreamedBody;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use spans::api::{OtlpJsonDialect, OtlpJsonWriter, SpanWalker, WalkStep, max_step_bytes};
use stored_traces::FoundTrace;

/// Decodes a trace one span at a time.
pub fn walk_trace(
    context: &QueryContext,
    trace: FoundTrace<'_>,
    mut visit: impl FnMut(WalkStep) -> Result<(), QueryError>,
) -> Result<(), QueryError> {
    let mut memory = context.budget.charge();
    trace.for_each_piece(|otlp| -> Result<(), QueryError> {
        memory.resize(max_step_bytes(&otlp))?;
        for step in SpanWalker::new(otlp.into()) {
            visit(step?)?;
        }
        Ok(())
    })
}

/// Writes the elements of the list `resourceSpans`.
pub fn write_json(context: &QueryContext, trace: FoundTrace<'_>, body: &mut StreamedBody) -> Result<(), QueryError> {
    let mut writer = OtlpJsonWriter::new(OtlpJsonDialect::Tempo);
    walk_trace(context, trace, |step| {
        writer.write_step(&mut body.buffer, &step)?;
        body.advance(0)
    })?;
    writer.close(&mut body.buffer);
    Ok(())
}

/// Writes the fields of Tempo's `Trace`.
pub fn write_protobuf(trace: FoundTrace<'_>, body: &mut StreamedBody) -> Result<(), QueryError> {
    trace.for_each_piece(|otlp| body.write(&otlp))
}
