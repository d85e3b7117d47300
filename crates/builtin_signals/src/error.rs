//! The errors of logs, metrics and traces.

use model::Reason;
use signals::SignalError;

#[derive(Debug, thiserror::Error)]
pub enum BuiltinSignalError {
    #[error("the entry cannot be read: {0}")]
    MalformedBatch(#[from] encoding::error::DecodeError),
    #[error(transparent)]
    Logs(#[from] logs::LogStoreError),
    #[error(transparent)]
    Metrics(#[from] metrics::MetricStoreError),
    #[error(transparent)]
    Traces(#[from] traces::TraceStoreError),
    #[error(transparent)]
    PeriodIndex(#[from] block::period_index::PeriodIndexError),
    #[error(transparent)]
    SpanCounts(#[from] span_metrics::SpanCountsError),
    #[error(transparent)]
    Eval(#[from] eval::EvalError),
    #[error(transparent)]
    LogQl(#[from] logql::LogqlError),
    #[error(transparent)]
    Selector(#[from] delete_filter::SelectorError),
    #[error("the result has {found} of {rows} rows, so the inputs are kept")]
    RowCountMismatch { rows: u64, found: u64 },
}

impl From<spans::SpanColumnError> for BuiltinSignalError {
    fn from(error: spans::SpanColumnError) -> BuiltinSignalError {
        BuiltinSignalError::Traces(error.into())
    }
}

impl From<traceql::TraceqlError> for BuiltinSignalError {
    fn from(error: traceql::TraceqlError) -> BuiltinSignalError {
        match error {
            traceql::TraceqlError::Column(error) => error.into(),
            traceql::TraceqlError::Eval(error) => error.into(),
        }
    }
}

impl From<BuiltinSignalError> for SignalError {
    fn from(error: BuiltinSignalError) -> SignalError {
        let reason = match &error {
            BuiltinSignalError::MalformedBatch(error) => error.reason(),
            BuiltinSignalError::Logs(error) => error.reason(),
            BuiltinSignalError::Metrics(error) => error.reason(),
            BuiltinSignalError::Traces(error) => error.reason(),
            BuiltinSignalError::PeriodIndex(error) => error.reason(),
            BuiltinSignalError::Eval(error) => error.reason(),
            BuiltinSignalError::LogQl(error) => error.reason(),
            BuiltinSignalError::Selector(_) => Reason::BadInput,
            BuiltinSignalError::SpanCounts(_) | BuiltinSignalError::RowCountMismatch { .. } => Reason::Internal,
        };
        SignalError::new(reason, error)
    }
}
