//! Evaluates functions that return a vector.

use crate::{
    ast::{ExprKind, PromqlExpr, RangeEdges},
    engine::{PromqlEngine, SeriesSink, selector::SampleField},
    functions::{
        dates, extended, math, over_time,
        rate::{self, DifferenceKind},
        regression::{self, LineFit},
        sliding::{SampleSummary, SlidingSummary},
        window::{SampleWindow, WindowAnnotations},
    },
};
use eval::{
    EvalError,
    binary::OwnedCell,
    column::{ColumnCell, SeriesColumn, StepGrid},
    number::{KahanSum, RunningMean, RunningVariance, format_float},
};
use model::{Labels, LabelsBuilder, MatchOp, Matcher, labels::METRIC_NAME};

impl PromqlEngine<'_> {
    pub(super) fn stream_call(
        &self,
        expr: &PromqlExpr,
        name: &str,
        args: &[PromqlExpr],
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        if let Some(f) = math::by_name(name) {
            return self.map_floats(&args[0], grid, sink, |_, value| f(value));
        }
        if let Some(f) = dates::by_name(name) {
            return match args.first() {
                Some(arg) => self.map_floats(arg, grid, sink, |_, value| f(value)),
                None => sink(self.generate_column(grid, |step| f(grid.time(step) as f64 / 1000.0))),
            };
        }
        if let Some(window) = self.plan_long_window(expr, grid)?
            && self.stream_long_window(&window, grid, sink)?
        {
            return Ok(());
        }
        match (name, args) {
            ("vector", [number]) => {
                let numbers = self.evaluate_scalar(number, grid)?;
                sink(SeriesColumn::from_floats(Labels::empty(), numbers))
            }
            ("clamp", [vector, low, high]) => {
                let low = self.evaluate_scalar(low, grid)?;
                let high = self.evaluate_scalar(high, grid)?;
                self.filter_map_floats(vector, grid, sink, |step, value| {
                    (low[step] <= high[step] || low[step].is_nan() || high[step].is_nan())
                        .then(|| math::max(low[step], math::min(high[step], value)))
                })
            }
            ("clamp_min", [vector, low]) => {
                let low = self.evaluate_scalar(low, grid)?;
                self.map_floats(vector, grid, sink, |step, value| math::max(low[step], value))
            }
            ("clamp_max", [vector, high]) => {
                let high = self.evaluate_scalar(high, grid)?;
                self.map_floats(vector, grid, sink, |step, value| math::min(high[step], value))
            }
            ("round", [vector, rest @ ..]) => {
                let to = rest.first().map_or_else(|| Ok(vec![1.0; grid.steps]), |to| self.evaluate_scalar(to, grid))?;
                self.map_floats(vector, grid, sink, |step, value| math::round(value, to[step]))
            }
            ("timestamp", [vector]) => self.stream_sample_times(vector, grid, SampleField::Time, sink),
            ("start_timestamp", [vector]) => self.stream_sample_times(vector, grid, SampleField::StartTime, sink),
            ("absent", [vector]) => {
                let mut present = vec![false; grid.steps];
                self.stream(vector, grid, &mut |column| {
                    present.iter_mut().enumerate().for_each(|(step, seen)| *seen |= column.has_value(step));
                    self.budget.check_cancelled()
                })?;
                self.emit_absent(vector, &present, sink)
            }
            ("absent_over_time", [range]) => {
                let mut present = vec![false; grid.steps];
                self.stream_windows(range, grid, &mut |series| {
                    series.for_each_window(|step, window| present[step] |= !window.is_empty());
                    self.budget.check_cancelled()
                })?;
                self.emit_absent(range, &present, sink)
            }
            ("label_replace", _) => self.label_replace(args, grid, sink),
            ("label_join", _) => self.label_join(args, grid, sink),
            ("info", [base, rest @ ..]) => self.stream_info(base, rest.first(), grid, sink),
            ("sort" | "sort_desc" | "sort_by_label" | "sort_by_label_desc", _) => {
                self.stream_sorted(expr, name, args, grid, sink)
            }
            _ if name.starts_with("histogram_") => self.stream_histogram_function(expr, name, args, grid, sink),
            _ => self.stream_window_function(name, args, grid, sink),
        }
    }

    /// Applies `f` to each float. Removes histograms and the metric name.
    fn map_floats(
        &self,
        arg: &PromqlExpr,
        grid: StepGrid,
        sink: SeriesSink<'_>,
        f: impl Fn(usize, f64) -> f64,
    ) -> Result<(), EvalError> {
        self.filter_map_floats(arg, grid, sink, |step, value| Some(f(step, value)))
    }

    fn filter_map_floats(
        &self,
        arg: &PromqlExpr,
        grid: StepGrid,
        sink: SeriesSink<'_>,
        f: impl Fn(usize, f64) -> Option<f64>,
    ) -> Result<(), EvalError> {
        self.stream(arg, grid, &mut |mut column| {
            for step in self.budget.steps(0..grid.steps) {
                match column.float(step).and_then(|value| f(step, value)) {
                    Some(value) => column.set(step, value),
                    None => column.clear(step),
                }
            }
            self.drop_name(&mut column);
            if column.is_empty() { Ok(()) } else { sink(column) }
        })
    }

    pub(super) fn generate_column(&self, grid: StepGrid, f: impl Fn(usize) -> f64) -> SeriesColumn {
        let mut column = SeriesColumn::new(Labels::empty(), grid.steps);
        self.budget.steps(0..grid.steps).for_each(|step| column.set(step, f(step)));
        column
    }

    /// Streams sample times if the argument is a selector, and otherwise the times of the steps.
    fn stream_sample_times(
        &self,
        arg: &PromqlExpr,
        grid: StepGrid,
        what: SampleField,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        match &arg.without_parens().kind {
            ExprKind::Selector(selector) if selector.range_edges == RangeEdges::Plain => {
                self.stream_selector_field(selector, grid, what, &mut |mut column| {
                    self.drop_name(&mut column);
                    sink(column)
                })
            }
            // Only samples have start times.
            _ if what == SampleField::StartTime => self.stream(arg, grid, &mut |_| Ok(())),
            _ => self.stream(arg, grid, &mut |mut column| {
                for step in 0..grid.steps {
                    if !column.get(step).is_absent() {
                        column.set(step, grid.time(step) as f64 / 1000.0);
                    }
                }
                self.drop_name(&mut column);
                sink(column)
            }),
        }
    }

    /// Emits a series that is 1 at steps without any value. It has the labels that the matchers determine.
    fn emit_absent(&self, arg: &PromqlExpr, present: &[bool], sink: SeriesSink<'_>) -> Result<(), EvalError> {
        let labels = match &arg.without_parens().kind {
            ExprKind::Selector(selector) | ExprKind::Range(selector, _) => equality_labels(&selector.matchers),
            _ => Labels::empty(),
        };
        let mut column = SeriesColumn::new(labels, present.len());
        for (step, _) in present.iter().enumerate().filter(|(_, present)| !**present) {
            column.set(step, 1.0);
        }
        if column.is_empty() { Ok(()) } else { sink(column) }
    }

    /// Evaluates functions of a range vector.
    fn stream_window_function(
        &self,
        name: &str,
        args: &[PromqlExpr],
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let has_start_times = self.options.start_timestamps;
        let how = DifferenceKind::of_function(name, has_start_times);
        // The result depends only on the window, not on the step.
        let steady = WindowFunction { ignores_step: true, ..WindowFunction::default() };
        match (name, args) {
            ("rate" | "increase" | "delta", [range]) => {
                self.stream_differences(range, how, false, grid, &mut |column, _| sink(column))
            }
            ("irate" | "idelta", [range]) => self
                .map_windows(range, grid, sink, steady, |_, w, annotations| rate::last_difference(w, how, annotations)),
            ("changes", [range]) => {
                self.map_windows(range, grid, sink, steady, |_, w, _| rate::count_changes(&extended::trim_to_anchor(w)))
            }
            ("resets", [range]) => {
                self.map_windows(range, grid, sink, WindowFunction { uses_resets: true, ..steady }, |_, w, _| {
                    rate::count_resets(&extended::trim_to_anchor(w), has_start_times)
                })
            }
            ("sum_over_time", [range]) => {
                self.map_summaries(range, grid, sink, steady, |sum: KahanSum, _, window, annotations| {
                    over_time::sum_or_mean(window, sum.value(), false, annotations)
                })
            }
            ("avg_over_time", [range]) => {
                self.map_summaries(range, grid, sink, steady, |mean: RunningMean, _, window, annotations| {
                    over_time::sum_or_mean(window, mean.value(), true, annotations)
                })
            }
            ("stddev_over_time" | "stdvar_over_time", [range]) => {
                let takes_root = name == "stddev_over_time";
                self.map_summaries(range, grid, sink, steady, |spread: RunningVariance, _, window, annotations| {
                    let variance = spread.variance();
                    over_time::map_floats(
                        window,
                        annotations,
                        |_, _| if takes_root { variance.sqrt() } else { variance },
                    )
                })
            }
            ("deriv", [range]) => {
                self.map_summaries(range, grid, sink, steady, |line: LineFit, _, window, annotations| {
                    if window.times.len() < 2 {
                        return OwnedCell::Absent;
                    }
                    over_time::map_floats(window, annotations, |_, _| line.slope())
                })
            }
            ("predict_linear", [range, ahead]) => {
                let ahead = self.evaluate_scalar(ahead, grid)?;
                let by_step = WindowFunction::default();
                self.map_summaries(range, grid, sink, by_step, |line: LineFit, step, window, annotations| {
                    if window.times.len() < 2 {
                        return OwnedCell::Absent;
                    }
                    over_time::map_floats(window, annotations, |_, _| line.predict(grid.time(step), ahead[step]))
                })
            }
            ("quantile_over_time", [q, range]) => {
                let numbers = self.evaluate_scalar(q, grid)?;
                for number in numbers.iter().filter(|q| !(0.0..=1.0).contains(*q)) {
                    self.annotator(q.position)(eval::annotation::EvalAnnotation::InvalidQuantile(*number));
                }
                self.map_windows(range, grid, sink, WindowFunction::default(), |step, w, annotations| {
                    over_time::quantile_over_time(numbers[step], w, annotations)
                })
            }
            ("double_exponential_smoothing", [range, smoothing, trend]) => {
                let factor = |expr: &PromqlExpr, what: &str| -> Result<Vec<f64>, EvalError> {
                    let factors = self.evaluate_scalar(expr, grid)?;
                    match factors.iter().find(|f| !(**f > 0.0 && **f < 1.0)) {
                        Some(bad) => {
                            let sign = if what == "smoothing" { "sf" } else { "tf" };
                            Err(EvalError::execution(format!(
                                "invalid {what} factor. Expected: 0 < {sign} < 1, got: {}",
                                format_float(*bad)
                            )))
                        }
                        None => Ok(factors),
                    }
                };
                let smoothing = factor(smoothing, "smoothing")?;
                let trend = factor(trend, "trend")?;
                self.map_windows(range, grid, sink, WindowFunction::default(), |step, window, annotations| {
                    if window.times.len() < 2 {
                        return OwnedCell::Absent;
                    }
                    over_time::map_floats(window, annotations, |_, _| {
                        let values = window.floats().map(|(_, value)| value);
                        regression::smooth_exponentially(values, smoothing[step], trend[step])
                    })
                })
            }
            ("min_over_time" | "max_over_time", [range]) => {
                let mut extremes = over_time::SlidingExtreme::new(name == "max_over_time");
                self.map_windows(range, grid, sink, steady, |step, window, annotations| {
                    if step == 0 {
                        extremes.clear();
                    }
                    over_time::map_floats(window, annotations, |_, values| match grid.steps {
                        1 => extremes.of_single_window(values),
                        _ => extremes.advance(window),
                    })
                })
            }
            (_, [range]) => {
                let keeps_name = keeps_metric_name(name);
                let known = crate::functions::over_time::FUNCTION_NAMES.contains(&name);
                if !known {
                    return Err(EvalError::unsupported(format!("function {name:?}")));
                }
                self.map_windows(range, grid, sink, WindowFunction { keeps_name, ..steady }, |_, w, annotations| {
                    over_time::apply_function(name, w, annotations).unwrap_or(OwnedCell::Absent)
                })
            }
            _ => Err(EvalError::unsupported(format!("function {name:?}"))),
        }
    }

    /// Like `map_windows`, and also passes the summary of each window's floats.
    fn map_summaries<S: SampleSummary>(
        &self,
        range: &PromqlExpr,
        grid: StepGrid,
        sink: SeriesSink<'_>,
        how: WindowFunction,
        f: impl Fn(S, usize, &SampleWindow<'_>, &mut WindowAnnotations<'_>) -> OwnedCell,
    ) -> Result<(), EvalError> {
        let mut sliding = SlidingSummary::<S>::default();
        self.map_windows(range, grid, sink, how, |step, window, annotations| {
            if step == 0 {
                sliding.clear();
            }
            f(sliding.advance(window), step, window, annotations)
        })
    }

    /// Applies `f` to every window of every series.
    fn map_windows(
        &self,
        range: &PromqlExpr,
        grid: StepGrid,
        sink: SeriesSink<'_>,
        how: WindowFunction,
        mut f: impl FnMut(usize, &SampleWindow<'_>, &mut WindowAnnotations<'_>) -> OwnedCell,
    ) -> Result<(), EvalError> {
        let cells = grid.steps * 8;
        self.stream_windows(range, grid, &mut |mut series| {
            self.budget.charge(cells)?;
            if how.uses_resets {
                series.find_resets();
            }

            let mut annotations = WindowAnnotations::new(series.labels.metric_name());
            let mut column = series.map_windows(how.ignores_step, |step, window| f(step, window, &mut annotations));
            self.add_annotations(range.position, annotations.items);
            self.budget.check_cancelled()?;

            column.drop_name = series.drop_name;
            if !how.keeps_name {
                self.drop_name(&mut column);
            }
            let outcome = if column.is_empty() { Ok(()) } else { sink(column) };
            self.budget.release(cells);
            outcome
        })
    }

    fn stream_sorted(
        &self,
        expr: &PromqlExpr,
        name: &str,
        args: &[PromqlExpr],
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        if self.query_times.step != 0 {
            self.warn(
                expr.position,
                "sort is ineffective for range queries since results are always ordered by labels",
            );
            return self.stream(&args[0], grid, sink);
        }
        let mut columns = self.collect(&args[0], grid)?;
        if grid.steps == 1 {
            let names: Vec<String> = args[1..].iter().map(super::labels::string_argument).collect();
            let down = name.ends_with("_desc");
            if name.starts_with("sort_by_label") {
                let by_label = |a: &SeriesColumn, b: &SeriesColumn| {
                    let by_names =
                        names.iter().map(|n| super::labels::compare_natural(a.labels.value(n), b.labels.value(n)));
                    let order = by_names.fold(std::cmp::Ordering::Equal, |so_far, next| so_far.then(next));
                    let order = order.then_with(|| a.labels.cmp(&b.labels));
                    if down { order.reverse() } else { order }
                };
                self.budget.sort_columns(&mut columns, &by_label)?;
            } else {
                // Histograms have no order and are removed. NaN comes last in both directions.
                columns.retain(|column| column.float(0).is_some());
                self.budget.sort_columns(&mut columns, &|a, b| {
                    let a = a.float(0).unwrap_or(f64::NAN);
                    let b = b.float(0).unwrap_or(f64::NAN);
                    match (a.is_nan(), b.is_nan()) {
                        (false, false) if down => b.total_cmp(&a),
                        (false, false) => a.total_cmp(&b),
                        (a, b) => a.cmp(&b),
                    }
                })?;
            }
        }
        columns.into_iter().try_for_each(sink)
    }
}

/// Whether a function is a range function whose results have the name of their metric.
pub(super) fn keeps_metric_name(function: &str) -> bool {
    matches!(function, "last_over_time" | "first_over_time")
}

/// Properties of a range function.
#[derive(Clone, Copy, Default)]
struct WindowFunction {
    /// The result depends only on the window, not on the step.
    ignores_step: bool,
    keeps_name: bool,
    /// The function looks at all counter resets of a window.
    uses_resets: bool,
}

/// Returns the labels that all series of a selector have: those with a single matcher, which is an equality.
fn equality_labels(matchers: &[Matcher]) -> Labels {
    let mut labels = LabelsBuilder::default();
    for matcher in matchers.iter().filter(|m| m.name != METRIC_NAME) {
        let alone = matchers.iter().filter(|m| m.name == matcher.name).count() == 1;
        if alone && matcher.op == MatchOp::Equal {
            labels.set(matcher.name.as_str(), matcher.value.as_str());
        }
    }
    labels.build()
}

/// Returns the histogram at a step, if there is one.
pub(super) fn histogram_at(column: &SeriesColumn, step: usize) -> Option<&eval::histogram::NativeHistogram> {
    match column.get(step) {
        ColumnCell::Histogram(histogram) => Some(histogram),
        _ => None,
    }
}
