//! Errors in selectors.

/// The texts are for the user who wrote the selector.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SelectorError {
    #[error("{0}")]
    Invalid(String),
    #[error("a delete request supports only a stream selector and line filters: {query}")]
    UnsupportedStages { query: String },
    #[error(
        "spans are deleted by filters of single spans, such as {{ resource.service.name = \"a\" }} or {{ trace:id = \"…\" }}"
    )]
    NotSingleSpans,
    #[error("a filter that deletes spans cannot compare or combine two fields; compare each with a value")]
    SeveralFields,
}
