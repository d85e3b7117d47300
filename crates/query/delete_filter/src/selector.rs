//! Parses the selectors of delete requests.

use crate::error::SelectorError;
use crate::hidden_spans::parse_span_selector;
use logql::ast::{LogExpr, PipelineStage};
use logql::{LogqlExpr, PipelineFilter};
use model::{ByteSize, Labels, Matcher, RegexBudget, Signal};

/// Each query of a tenant compiles the selectors of all its open requests.
const MAX_REGEX_BYTES: ByteSize = ByteSize(256 << 10);

/// Matchers, and for logs also a pipeline. See [`PipelineFilter`] for the rows that it selects.
#[derive(Default)]
pub struct DeleteSelector {
    pub matchers: Vec<Matcher>,
    pub pipeline: PipelineFilter,
}

impl DeleteSelector {
    /// Parses a selector that was accepted earlier, in the signal's query language. An empty one selects all rows.
    pub fn parse(signal: Signal, query: &str) -> Result<DeleteSelector, SelectorError> {
        let query = if signal == Signal::Logs { logql::disambiguate(query) } else { query.into() };
        DeleteSelector::parse_with_budget(signal, &query, &mut RegexBudget::default())
    }

    fn parse_with_budget(
        signal: Signal,
        query: &str,
        regexes: &mut RegexBudget,
    ) -> Result<DeleteSelector, SelectorError> {
        match signal {
            _ if query.is_empty() => Ok(DeleteSelector::default()),
            Signal::Metrics => match promql::parse_selector_with_budget(query, regexes) {
                Ok(matchers) => Ok(DeleteSelector { matchers, ..DeleteSelector::default() }),
                Err(error) => Err(SelectorError::Invalid(error.to_string())),
            },
            Signal::Logs => match logql::parse_with_budget(query, regexes) {
                Ok(LogqlExpr::Log(log)) => DeleteSelector::from_log_query(log),
                Ok(LogqlExpr::Metric(_)) => Err(SelectorError::MetricQuery),
                Err(error) => Err(SelectorError::Invalid(error.to_string())),
            },
            other => Err(SelectorError::Invalid(format!("{other} are not selected by LogQL or PromQL"))),
        }
    }

    fn from_log_query(LogExpr { matchers, stages }: LogExpr) -> Result<DeleteSelector, SelectorError> {
        for stage in &stages {
            check_stage(stage)?;
        }

        let pipeline = PipelineFilter::new(&stages).map_err(|error| SelectorError::Invalid(error.text))?;
        if pipeline.reads_detected_level() {
            return Err(SelectorError::DetectedLevel);
        }
        Ok(DeleteSelector { matchers, pipeline })
    }

    pub fn matches_labels(&self, labels: &Labels) -> bool {
        Matcher::all_match(&self.matchers, labels)
    }

    /// Whether the text of a line is enough to know that it is selected, if its stream is.
    pub fn matches_by_text(&self, line: &str) -> bool {
        self.pipeline.passes_by_text(line)
    }
}

/// Queriers must hide the same rows that a compactor removes later. So the result of a stage must not depend on the
/// time, as that of a template can, or on heuristics that releases change.
fn check_stage(stage: &PipelineStage) -> Result<(), SelectorError> {
    match stage {
        PipelineStage::Line(_)
        | PipelineStage::Label(_)
        | PipelineStage::Json(_)
        | PipelineStage::Logfmt { .. }
        | PipelineStage::Regexp(_)
        | PipelineStage::Pattern(_)
        | PipelineStage::Unpack
        | PipelineStage::Decolorize
        | PipelineStage::Drop(_)
        | PipelineStage::Keep(_) => Ok(()),
        PipelineStage::LineFormat(_)
        | PipelineStage::LabelFormat(_)
        | PipelineStage::Classify
        | PipelineStage::ExtractFields
        | PipelineStage::Search(_)
        | PipelineStage::Where(_) => Err(SelectorError::UnsupportedStage { stage: stage.to_string() }),
    }
}

/// Checks the selector of a request that is about to be made.
pub fn check_new_selector(signal: Signal, query: &str) -> Result<(), SelectorError> {
    let regexes = &mut RegexBudget::new(MAX_REGEX_BYTES, "a delete request");
    match signal {
        Signal::Traces => parse_span_selector(query, regexes).map(drop),
        // Each member must understand a stored request, or it fails all queries of its range.
        Signal::Logs if logql::has_keyword_as_name(query) => Err(SelectorError::Invalid(
            r#"a keyword cannot name a label in a delete request; rename it, as in | json own="offset""#.into(),
        )),
        _ => DeleteSelector::parse_with_budget(signal, query, regexes).map(drop),
    }
}

/// Returns the matchers of a selector, or an error if it is invalid.
pub fn parse_matchers(signal: Signal, query: &str) -> Result<Vec<Matcher>, SelectorError> {
    DeleteSelector::parse_with_budget(signal, query, &mut RegexBudget::default()).map(|selector| selector.matchers)
}
