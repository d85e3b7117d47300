//! Turns the result of an alerting rule into alerts: expands templates, and runs the queries that they ask for.

use super::RuleEvaluator;
use super::alert_event::fetch_event;
use crate::alert::FoundAlert;
use crate::error::RulerError;
use crate::group::{AlertingSpec, GroupSource, RuleGroup, RuleSpec};
use crate::memory_account::MemoryReservation;
use crate::record::{LabeledSample, RecordedValue};
use crate::runtime::TimeSlice;
use crate::storage::line_query::LineQuery;
use alerting::templates::{AlertData, AlertEvent, AlertTemplate, ExpandError, MAX_LINES, QueryAnswers};
use eval::source::LogDirection;
use logql::LogqlExpr;
use logql::ast::{LabelFilterExpr, MetricExpr, PipelineStage};
use model::{Labels, LabelsBuilder, Matcher, RuleLanguage};
use node::poll_blocking;
use std::collections::{BTreeMap, HashMap, HashSet};
use tokio::time::Instant;

/// For one evaluation of a rule. Further alerts get no lines.
const MAX_LINE_QUERIES: usize = 20;
const MAX_LINE_CHARS: usize = 1000;
/// How far `lines` looks back if its query has no range.
const DEFAULT_LINE_RANGE_NS: i64 = 15 * 60 * 1_000_000_000;
/// For all alerts of a rule that a tenant has saved.
const MAX_TEXT_BYTES: usize = 8 << 20;
/// The most memory that a byte of a template needs when it is parsed.
const PARSED_TEMPLATE_BYTES: usize = 80;

type NamedTemplates<'a> = Vec<(&'a String, AlertTemplate)>;

struct AlertBuilder<'a> {
    evaluator: &'a RuleEvaluator,
    group: &'a RuleGroup,
    rule: &'a RuleSpec,
    at: i64,
    answers: QueryAnswers,
    lines: HashMap<String, Vec<String>>,
    events: HashMap<String, AlertEvent>,
    line_queries: usize,
    text_bytes: usize,
    begun: Instant,
    slice: TimeSlice,
    memory: MemoryReservation,
}

/// Whether the templates of a rule may read series.
pub fn may_query(rule: &RuleSpec, alerting: &AlertingSpec) -> bool {
    rule.labels.values().chain(alerting.annotations.values()).any(|text| text.contains("{{") && text.contains("query"))
}

/// Returns the labels, annotations and values for the result of an alerting rule, which is charged to `memory`.
pub async fn build_alerts(
    evaluator: &RuleEvaluator,
    group: &RuleGroup,
    rule: &RuleSpec,
    alerting: &AlertingSpec,
    at: i64,
    samples: Vec<LabeledSample<RecordedValue>>,
    mut memory: MemoryReservation,
) -> Result<Vec<FoundAlert>, RulerError> {
    if samples.is_empty() {
        return Ok(Vec::new());
    }
    let templates = rule.labels.values().chain(alerting.annotations.values()).filter(|text| text.contains("{{"));
    memory.grow(templates.map(String::len).sum::<usize>() * PARSED_TEMPLATE_BYTES)?;

    let builder = AlertBuilder {
        evaluator,
        group,
        rule,
        at,
        answers: QueryAnswers::new(),
        lines: HashMap::new(),
        events: HashMap::new(),
        line_queries: 0,
        text_bytes: 0,
        begun: Instant::now(),
        slice: TimeSlice::begin(),
        memory,
    };
    poll_blocking(builder.build_all(alerting, samples)).await
}

impl AlertBuilder<'_> {
    async fn build_all(
        mut self,
        alerting: &AlertingSpec,
        samples: Vec<LabeledSample<RecordedValue>>,
    ) -> Result<Vec<FoundAlert>, RulerError> {
        let labels = parse_templates(&self.rule.labels)?;
        let annotations = parse_templates(&alerting.annotations)?;
        let mut found = Vec::new();
        let mut seen = HashSet::new();
        for (metric, value) in samples {
            // Prometheus raises alerts for histograms too, with the value 0.
            let metric = Labels::from_pairs(metric);
            let value = value.as_float().unwrap_or(0.0);
            self.lines.remove("");
            self.events.remove("");
            let mut built = LabelsBuilder::from(&metric);
            built.remove(model::labels::METRIC_NAME);
            for (name, text) in self.expand_all(&labels, &metric, value).await? {
                built.set(name, text);
            }
            let built = built.set("alertname", self.rule.name.as_str()).build();
            if !seen.insert(built.clone()) {
                return Err(RulerError::DuplicateSeries("alert"));
            }
            found.push((built, self.expand_all(&annotations, &metric, value).await?, value));
        }
        Ok(found)
    }

    /// The error of a template becomes its text, as in Prometheus.
    async fn expand_all(
        &mut self,
        templates: &NamedTemplates<'_>,
        labels: &Labels,
        value: f64,
    ) -> Result<BTreeMap<String, String>, RulerError> {
        let mut texts = BTreeMap::new();
        let timeout = self.evaluator.settings.timeout;
        for (name, template) in templates {
            self.slice.yield_if_over().await;
            let text = self
                .expand(template, labels, value)
                .await
                .unwrap_or_else(|why| format!("<error expanding template: {why}>"));
            let bytes = name.len() + text.len() + 2 * size_of::<String>();
            self.memory.grow(bytes)?;
            self.text_bytes += bytes;
            if matches!(self.group.source, GroupSource::Api(_))
                && (self.text_bytes > MAX_TEXT_BYTES || self.begun.elapsed() > timeout)
            {
                return Err(RulerError::Invalid(format!(
                    "the templates need more than {MAX_TEXT_BYTES} bytes or {timeout:?}; aggregate to fewer alerts"
                )));
            }
            texts.insert(name.to_string(), text);
        }
        Ok(texts)
    }

    async fn expand(&mut self, template: &AlertTemplate, labels: &Labels, value: f64) -> Result<String, RulerError> {
        let RuleEvaluator { settings, storage, .. } = self.evaluator;
        loop {
            let external_labels = &settings.external_labels;
            let external_url = &settings.external_url;
            let data = AlertData {
                labels,
                external_labels,
                external_url,
                value,
                time: self.at,
                lines: &self.lines,
                events: &self.events,
            };
            match template.expand(&data, &self.answers) {
                Err(ExpandError::MissingAnswer(query)) => {
                    let found = storage.query_floats(self.group.into(), &query, self.at, &mut self.memory).await?;
                    self.answers.insert(query, found);
                }
                Err(ExpandError::MissingLines(_) | ExpandError::MissingEvent(_))
                    if self.line_queries == MAX_LINE_QUERIES =>
                {
                    return Ok(format!("(only {MAX_LINE_QUERIES} alerts of a rule have lines)"));
                }
                Err(ExpandError::MissingLines(query)) => {
                    self.line_queries += 1;
                    let found = self.fetch_lines(&query, labels).await?;
                    self.lines.insert(query, found);
                }
                Err(ExpandError::MissingEvent(query)) => {
                    self.line_queries += 1;
                    let event = match self.plan_line_query(&query, labels)? {
                        Some(planned) => fetch_event(storage, self.group, &planned).await?,
                        None => AlertEvent::default(),
                    };
                    self.events.insert(query, event);
                }
                expanded => return expanded.map_err(RulerError::invalid),
            }
        }
    }

    /// An empty query stands for the rule's expression, narrowed to the labels of the alert's series.
    fn plan_line_query(&self, query: &str, labels: &Labels) -> Result<Option<LineQuery>, RulerError> {
        let (query, labels) = match (query, self.rule.language) {
            ("", RuleLanguage::PromQl) => {
                return Err(RulerError::invalid("in a rule over metrics, lines needs a log query"));
            }
            ("", RuleLanguage::LogQl) => (&*self.rule.expr, labels.clone()),
            _ => (query, Labels::empty()),
        };
        let (log, range_ns, offset_ns) = match logql::parse_stored(query).map_err(RulerError::invalid)? {
            LogqlExpr::Log(log) => (log, DEFAULT_LINE_RANGE_NS, 0),
            LogqlExpr::Metric(metric) => {
                let Some(mut range) = metric.first_range().cloned() else { return Ok(None) };
                let of_lines = labels.iter().filter(|(name, _)| !adds_label(&metric, name));
                range.log.stages.extend(
                    of_lines
                        .map(|(name, value)| PipelineStage::Label(LabelFilterExpr::Text(Matcher::equal(name, value)))),
                );
                (range.log, range.range, range.offset)
            }
        };
        // A range includes its end, and a log query its start.
        let end = self.at.saturating_mul(1_000_000).saturating_sub(offset_ns).saturating_add(1);
        let range_ns = end.saturating_sub(range_ns)..end;
        Ok(Some(LineQuery { log, range_ns, limit: MAX_LINES, direction: LogDirection::Backward }))
    }

    async fn fetch_lines(&self, query: &str, labels: &Labels) -> Result<Vec<String>, RulerError> {
        let Some(query) = self.plan_line_query(query, labels)? else { return Ok(Vec::new()) };
        let lines = self.evaluator.storage.query_lines(self.group.into(), &query).await?;
        Ok(lines.iter().map(|line| line.text.trim_end().chars().take(MAX_LINE_CHARS).collect()).collect())
    }
}

/// Whether an expression sets a label after lines were counted, so that they cannot be found by it.
fn adds_label(expr: &MetricExpr, name: &str) -> bool {
    match expr {
        MetricExpr::LabelReplace(replace) => replace.destination == name || adds_label(&replace.inner, name),
        MetricExpr::Aggregation(aggregation) => adds_label(&aggregation.inner, name),
        MetricExpr::Binary(binary) => {
            let mut joined = binary.matching.iter().flat_map(|matching| &matching.include);
            joined.any(|joined| joined == name) || adds_label(&binary.left, name) || adds_label(&binary.right, name)
        }
        MetricExpr::Literal(_) | MetricExpr::Vector(_) | MetricExpr::Range(_) => false,
    }
}

fn parse_templates(texts: &BTreeMap<String, String>) -> Result<NamedTemplates<'_>, RulerError> {
    texts.iter().map(|(name, text)| Ok((name, AlertTemplate::parse(text).map_err(RulerError::invalid)?))).collect()
}
