//! Parses the selectors of delete requests.

use crate::error::SelectorError;
use crate::hidden_spans::parse_span_selector;
use logql::CompiledLineFilter;
use logql::ast::{LogExpr, PipelineStage};
use model::{ByteSize, Labels, Matcher, RegexBudget, Signal};

/// Each query of a tenant compiles the selectors of all its open requests.
const MAX_REGEX_BYTES: ByteSize = ByteSize(256 << 10);

/// Matchers, and for logs also line filters.
pub struct DeleteSelector {
    pub matchers: Vec<Matcher>,
    pub line_filters: Vec<CompiledLineFilter>,
}

impl DeleteSelector {
    /// Parses a selector in the signal's query language. An empty one selects all rows.
    pub fn parse(signal: Signal, query: &str) -> Result<DeleteSelector, SelectorError> {
        DeleteSelector::parse_with_budget(signal, query, &mut RegexBudget::default())
    }

    fn parse_with_budget(
        signal: Signal,
        query: &str,
        regexes: &mut RegexBudget,
    ) -> Result<DeleteSelector, SelectorError> {
        match signal {
            _ if query.is_empty() => Ok(DeleteSelector { matchers: Vec::new(), line_filters: Vec::new() }),
            Signal::Metrics => match promql::parse_selector_with_budget(query, regexes) {
                Ok(matchers) => Ok(DeleteSelector { matchers, line_filters: Vec::new() }),
                Err(error) => Err(SelectorError::Invalid(error.to_string())),
            },
            Signal::Logs => match logql::parse_with_budget(query, regexes) {
                Ok(logql::LogqlExpr::Log(LogExpr { matchers, stages })) => {
                    let lines = stages.iter().map(|stage| match stage {
                        PipelineStage::Line(filter) => {
                            CompiledLineFilter::new(filter).map_err(|e| SelectorError::Invalid(e.text))
                        }
                        _ => Err(SelectorError::UnsupportedStages { query: query.to_owned() }),
                    });
                    Ok(DeleteSelector { matchers, line_filters: lines.collect::<Result<_, _>>()? })
                }
                Ok(logql::LogqlExpr::Metric(_)) => Err(SelectorError::UnsupportedStages { query: query.to_owned() }),
                Err(error) => Err(SelectorError::Invalid(error.to_string())),
            },
            other => Err(SelectorError::Invalid(format!("{other} are not selected by LogQL or PromQL"))),
        }
    }

    pub fn matches_labels(&self, labels: &Labels) -> bool {
        Matcher::all_match(&self.matchers, labels)
    }

    pub fn matches_line(&self, line: &str) -> bool {
        self.line_filters.iter().all(|filter| filter.keeps(line))
    }
}

/// Checks the selector of a request that is about to be made.
pub fn check_new_selector(signal: Signal, query: &str) -> Result<(), SelectorError> {
    let regexes = &mut RegexBudget::new(MAX_REGEX_BYTES, "a delete request");
    match signal {
        Signal::Traces => parse_span_selector(query, regexes).map(drop),
        _ => DeleteSelector::parse_with_budget(signal, query, regexes).map(drop),
    }
}

/// Returns the matchers of a selector, or an error if it is invalid.
pub fn parse_matchers(signal: Signal, query: &str) -> Result<Vec<Matcher>, SelectorError> {
    DeleteSelector::parse(signal, query).map(|selector| selector.matchers)
}
