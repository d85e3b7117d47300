//! The function `info`, which adds the labels of info metrics such as `target_info` to the series of the same target.

use crate::{
    ast::{
        AtModifier, DurationExpr, DurationKind, ExprKind, PromqlExpr, QueryPosition, SeriesSelector, TimeShift,
        ValueType,
    },
    engine::{PromqlEngine, SeriesSink, selector::SampleField},
};
use eval::{
    EvalError,
    column::{SeriesColumn, StepGrid},
    merged_columns::MergedColumns,
};
use model::{Labels, LabelsBuilder, MatchOp, Matcher, labels::METRIC_NAME};
use std::collections::{BTreeMap, HashMap};

/// The labels that identify a target.
const IDENTIFYING_LABELS: [&str; 2] = ["instance", "job"];

/// An info series: its values, and the times of their samples.
struct InfoSeries {
    values: SeriesColumn,
    times: SeriesColumn,
}

/// The time from which samples come, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SampleOrigin {
    /// A fixed time, for all steps.
    Fixed(i64),
    /// This long before each step.
    Before(i64),
}

impl SampleOrigin {
    /// Returns the modifiers of a selector that reads samples of that time.
    fn to_time_shift(self) -> TimeShift {
        match self {
            SampleOrigin::Fixed(time) => TimeShift { offset: None, at: Some(AtModifier::Time(time)) },
            SampleOrigin::Before(by) => {
                let kind = DurationKind::Fixed(by as f64 / 1000.0);
                TimeShift { offset: Some(DurationExpr { kind, position: QueryPosition::default() }), at: None }
            }
        }
    }
}

impl PromqlEngine<'_> {
    pub(super) fn stream_info(
        &self,
        base: &PromqlExpr,
        wanted: Option<&PromqlExpr>,
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let given: &[Matcher] = match wanted.map(|w| &w.kind) {
            Some(ExprKind::Selector(selector)) => &selector.matchers,
            _ => &[],
        };
        let (mut names, data): (Vec<Matcher>, Vec<Matcher>) =
            given.iter().cloned().partition(|m| m.name == METRIC_NAME);
        if names.is_empty() {
            names.push(Matcher::equal(METRIC_NAME, "target_info"));
        } else if names.iter().all(|m| matches!(m.op, MatchOp::NotEqual | MatchOp::NotRegex)) {
            // Negative matchers alone do not identify info metrics.
            names.push(
                Matcher::new(METRIC_NAME, MatchOp::Regex, ".+_info")
                    .map_err(|e| EvalError::bad_input(e.to_string()))?,
            );
        }
        let is_info = |labels: &Labels| names.iter().all(|m| m.matches(labels.metric_name()));
        let columns = self.collect(base, grid)?;
        let infos = if columns.iter().all(|c| is_info(&c.labels)) {
            HashMap::new()
        } else {
            self.collect_info_series(base, &names, &data, grid)?
        };
        let optional = data.iter().all(Matcher::matches_absent);
        let mut merged = MergedColumns::new(self.budget);
        for column in columns {
            if is_info(&column.labels) {
                merged.push(column)?;
                continue;
            }
            let none = BTreeMap::new();
            let metrics = infos.get(&column.labels.keep(|n| IDENTIFYING_LABELS.contains(&n))).unwrap_or(&none);
            let mut results: HashMap<Labels, SeriesColumn> = HashMap::new();
            for step in (0..grid.steps).filter(|step| column.has_value(*step)) {
                self.budget.check_cancelled()?;
                let Some(labels) = labels_with_info(&column.labels, metrics, &data, step, optional)? else { continue };
                let result = results.entry(labels.clone()).or_insert_with(|| {
                    let mut result = SeriesColumn::new(labels, grid.steps);
                    result.drop_name = column.drop_name;
                    result
                });
                result.set_cell(step, column.get(step));
            }
            results.into_values().try_for_each(|result| merged.push(result))?;
        }
        merged.into_columns().into_iter().try_for_each(sink)
    }

    /// Returns the time from which the samples of a vector come, if it is the same for all of them.
    fn sample_origin(&self, expr: &PromqlExpr) -> Result<Option<SampleOrigin>, EvalError> {
        match &expr.kind {
            ExprKind::Selector(selector) | ExprKind::Range(selector, _) => {
                self.shifted_origin(&selector.time_shift, SampleOrigin::Before(0)).map(Some)
            }
            ExprKind::Subquery(subquery) => match self.sample_origin(&subquery.expr)? {
                Some(origin) => self.shifted_origin(&subquery.time_shift, origin).map(Some),
                None => Ok(None),
            },
            // The second argument only selects labels.
            ExprKind::Call { function, args } if function.name == "info" => self.sample_origin(&args[0]),
            _ => {
                let is_vector = |part: &&PromqlExpr| matches!(part.value_type(), ValueType::Vector | ValueType::Matrix);
                let mut parts = expr.children().into_iter().filter(is_vector);
                let Some(first) = parts.next() else { return Ok(None) };
                let first = self.sample_origin(first)?;
                for part in parts {
                    if self.sample_origin(part)? != first {
                        return Ok(None);
                    }
                }
                Ok(first)
            }
        }
    }

    fn shifted_origin(&self, shift: &TimeShift, inner: SampleOrigin) -> Result<SampleOrigin, EvalError> {
        let time = self.shifted_time(shift, 0)?;
        Ok(match inner {
            SampleOrigin::Before(by) if shift.at.is_some() => SampleOrigin::Fixed(time.saturating_sub(by)),
            SampleOrigin::Before(by) => SampleOrigin::Before(by.saturating_sub(time)),
            fixed => fixed,
        })
    }

    /// Returns all info series by target and name.
    fn collect_info_series(
        &self,
        base: &PromqlExpr,
        names: &[Matcher],
        data: &[Matcher],
        grid: StepGrid,
    ) -> Result<InfoByTarget, EvalError> {
        let time_shift = self.sample_origin(base)?.map(SampleOrigin::to_time_shift).unwrap_or_default();
        let matchers = names.iter().chain(data).cloned().collect();
        let selector = SeriesSelector { matchers, time_shift, range_edges: Default::default() };
        let mut times: HashMap<Labels, SeriesColumn> = HashMap::new();
        self.stream_selector_field(&selector, grid, SampleField::Time, &mut |column| {
            self.budget.charge(column.size())?;
            times.insert(column.labels.clone(), column);
            Ok(())
        })?;
        let mut infos: InfoByTarget = HashMap::new();
        self.stream_selector_field(&selector, grid, SampleField::Value, &mut |values| {
            self.budget.charge(values.size())?;
            if values.has_histograms() {
                let text = format!("this should be an info metric, with float samples: {}", values.labels);
                return Err(EvalError::execution(text));
            }
            let Some(times) = times.remove(&values.labels) else { return Ok(()) };
            let place = values.labels.keep(|n| IDENTIFYING_LABELS.contains(&n));
            let name = values.labels.metric_name().to_owned();
            infos.entry(place).or_default().entry(name).or_default().push(InfoSeries { values, times });
            Ok(())
        })?;
        Ok(infos)
    }
}

type InfoByTarget = HashMap<Labels, BTreeMap<String, Vec<InfoSeries>>>;

/// Returns the labels of a series at a step with those of its info series. Returns `None` if a required info series is
/// missing.
fn labels_with_info(
    base: &Labels,
    metrics: &BTreeMap<String, Vec<InfoSeries>>,
    data: &[Matcher],
    step: usize,
    optional: bool,
) -> Result<Option<Labels>, EvalError> {
    let mut found = false;
    let mut added: BTreeMap<&str, &str> = BTreeMap::new();
    for series in metrics.values() {
        // Use the info series with the newest sample.
        let mut newest: Option<&InfoSeries> = None;
        for info in series.iter().filter(|info| info.values.has_value(step)) {
            let time = |info: &InfoSeries| info.times.float(step).unwrap_or(f64::MIN);
            match newest {
                Some(known) if time(known) == time(info) => {
                    return Err(EvalError::execution(format!(
                        "found duplicate series for info metric: existing {} @ {}, new {} @ {}",
                        known.values.labels,
                        time(known) * 1000.0,
                        info.values.labels,
                        time(info) * 1000.0
                    )));
                }
                Some(known) if time(known) > time(info) => {}
                _ => newest = Some(info),
            }
        }
        let Some(info) = newest else { continue };
        found = true;
        for (name, value) in info.values.labels.iter() {
            let wanted = data.is_empty() || data.iter().any(|m| m.name == name);
            if name == METRIC_NAME || !wanted || base.get(name).is_some() {
                continue;
            }
            if added.insert(name, value).is_some_and(|other| other != value) {
                return Err(EvalError::execution(format!("conflicting label: {name}")));
            }
        }
    }
    if !found && !optional {
        return Ok(None);
    }
    let mut labels = LabelsBuilder::from(base);
    for (name, value) in added {
        labels.set(name, value);
    }
    Ok(Some(labels.build()))
}
