//! Errors in selectors.

/// The texts are for the user who wrote the selector.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SelectorError {
    #[error("{0}")]
    Invalid(String),
    #[error("lines are deleted by a log query, not by a metric query")]
    MetricQuery,
    #[error("lines are deleted by line filters, label filters and parsers; remove the stage `{stage}`")]
    UnsupportedStage { stage: String },
    #[error("lines cannot be deleted by detected_level, which each query computes; filter by their own field or text")]
    DetectedLevel,
    #[error(
        "spans are deleted by filters of single spans, such as {{ resource.service.name = \"a\" }} or {{ trace:id = \"…\" }}"
    )]
    NotSingleSpans,
    #[error("a filter that deletes spans cannot compare or combine two fields; compare each with a value")]
    SeveralFields,
}
