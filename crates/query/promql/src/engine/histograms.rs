//! The `histogram_…` functions, for native histograms and for classic ones, whose buckets have a label `le`.

use crate::{
    ast::{PromqlExpr, QueryPosition},
    engine::{PromqlEngine, SeriesSink, function_calls::histogram_at, histogram_totals::is_totals_function},
    functions::classic::{self, ClassicBucket},
};
use eval::{
    EvalError,
    annotation::EvalAnnotation,
    column::{SeriesColumn, StepGrid},
    histogram::{NativeHistogram, quantile::NanEffect},
};
use model::Labels;
use std::collections::HashMap;

/// The label of a classic bucket's upper bound.
const BUCKET_LABEL: &str = "le";

/// The classic buckets and native histograms of a vector that have the same name and labels.
struct HistogramFamily {
    labels: Labels,
    drop_name: bool,
    /// Upper bound and column of each classic bucket.
    buckets: Vec<(f64, SeriesColumn)>,
    natives: Vec<SeriesColumn>,
}

impl PromqlEngine<'_> {
    pub(super) fn stream_histogram_function(
        &self,
        expr: &PromqlExpr,
        name: &str,
        args: &[PromqlExpr],
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let before = self.needs_reset_hints.replace(is_totals_function(name));
        let outcome = self.dispatch_histogram_function(expr, name, args, grid, sink);
        self.needs_reset_hints.set(before);
        outcome
    }

    fn dispatch_histogram_function(
        &self,
        expr: &PromqlExpr,
        name: &str,
        args: &[PromqlExpr],
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        match (name, args) {
            ("histogram_count", [vector]) => self.map_native_histograms(vector, grid, sink, |h| h.count),
            ("histogram_sum", [vector]) => self.map_native_histograms(vector, grid, sink, |h| h.sum),
            ("histogram_avg", [vector]) => self.map_native_histograms(vector, grid, sink, NativeHistogram::mean),
            ("histogram_stddev", [vector]) => self.map_native_histograms(vector, grid, sink, |h| h.variance().sqrt()),
            ("histogram_stdvar", [vector]) => self.map_native_histograms(vector, grid, sink, NativeHistogram::variance),
            ("histogram_quantile", [q, vector]) => {
                let numbers = self.quantile_params(q, grid)?;
                for family in self.collect_families(vector, grid)? {
                    let column = self.family_quantile(&family, &numbers, vector.position, grid);
                    self.emit_family(column, &family, sink)?;
                }
                Ok(())
            }
            ("histogram_quantiles", [vector, label, qs @ ..]) => {
                let label = super::labels::string_argument(label);
                let numbers = qs.iter().map(|q| self.quantile_params(q, grid)).collect::<Result<Vec<_>, _>>()?;
                for family in self.collect_families(vector, grid)? {
                    if family.labels.get(&label).is_some() {
                        let text = format!("the label {} is already on a series", model::quoted(&label));
                        return Err(EvalError::execution(text));
                    }
                    for numbers in &numbers {
                        let mut column = self.family_quantile(&family, numbers, vector.position, grid);
                        let value = numbers.first().copied().unwrap_or(f64::NAN);
                        column.labels = column.labels.with(&label, &format_open_metrics(value));
                        self.emit_family(column, &family, sink)?;
                    }
                }
                Ok(())
            }
            ("histogram_fraction", [lower, upper, vector]) => {
                let lower = self.evaluate_scalar(lower, grid)?;
                let upper = self.evaluate_scalar(upper, grid)?;
                for family in self.collect_families(vector, grid)? {
                    let column = self.family_fraction(&family, &lower, &upper, vector.position, grid);
                    self.emit_family(column, &family, sink)?;
                }
                Ok(())
            }
            _ => Err(EvalError::unsupported(format!(
                "function {name:?} ({}:{})",
                expr.position.line, expr.position.column
            ))),
        }
    }

    fn emit_family(
        &self,
        mut column: SeriesColumn,
        family: &HistogramFamily,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        column.drop_name = family.drop_name;
        self.drop_name(&mut column);
        if column.is_empty() { Ok(()) } else { sink(column) }
    }

    /// Converts each native histogram to a float. Removes floats.
    fn map_native_histograms(
        &self,
        vector: &PromqlExpr,
        grid: StepGrid,
        sink: SeriesSink<'_>,
        f: impl Fn(&NativeHistogram) -> f64,
    ) -> Result<(), EvalError> {
        self.stream_with_totals(vector, grid, &mut |mut column, totals| {
            for step in self.budget.steps(column.occupied_steps()) {
                match histogram_at(&column, step).map(&f) {
                    Some(value) => column.set(step, value),
                    None => column.clear(step),
                }
            }
            if let Some(totals) = totals {
                totals.for_each(|step, histogram| column.set(step, f(histogram)));
            }
            self.drop_name(&mut column);
            if column.is_empty() { Ok(()) } else { sink(column) }
        })
    }

    fn quantile_params(&self, expr: &PromqlExpr, grid: StepGrid) -> Result<Vec<f64>, EvalError> {
        let numbers = self.evaluate_scalar(expr, grid)?;
        for number in numbers.iter().filter(|q| !(0.0..=1.0).contains(*q)) {
            self.annotator(expr.position)(EvalAnnotation::InvalidQuantile(*number));
        }
        Ok(numbers)
    }

    /// Groups all series of a vector by their labels without `le`.
    fn collect_families(&self, vector: &PromqlExpr, grid: StepGrid) -> Result<Vec<HistogramFamily>, EvalError> {
        let mut families: Vec<HistogramFamily> = Vec::new();
        let mut by_labels: HashMap<Labels, usize> = HashMap::new();
        self.stream(vector, grid, &mut |column| {
            let has_floats = (0..grid.steps).any(|step| column.float(step).is_some());
            let bound = parse_bound(column.labels.value(BUCKET_LABEL));
            if has_floats && bound.is_none() {
                let text = format!(
                    "bucket label \"le\" is missing or has a malformed value of {}",
                    model::quoted(column.labels.value(BUCKET_LABEL))
                );
                self.warn_about_metric(vector.position, &text, column.labels.metric_name());
            }
            self.budget.charge(column.size() + 64)?;
            let mut place = |labels: Labels| -> usize {
                *by_labels.entry(labels.clone()).or_insert_with(|| {
                    let drop_name = column.drop_name;
                    families.push(HistogramFamily { labels, drop_name, buckets: Vec::new(), natives: Vec::new() });
                    families.len() - 1
                })
            };
            let floats =
                has_floats.then_some(bound).flatten().map(|bound| (bound, place(column.labels.with(BUCKET_LABEL, ""))));
            let natives = column.has_histograms().then(|| place(column.labels.clone()));
            match (floats, natives) {
                (Some((bound, buckets)), Some(natives)) => {
                    families[buckets].buckets.push((bound, column.clone()));
                    families[natives].natives.push(column);
                }
                (Some((bound, at)), None) => families[at].buckets.push((bound, column)),
                (None, Some(at)) => families[at].natives.push(column),
                (None, None) => {}
            }
            Ok(())
        })?;
        // Sort once for all steps.
        families.iter_mut().for_each(|family| family.buckets.sort_by(|a, b| a.0.total_cmp(&b.0)));
        Ok(families)
    }

    /// Returns whether a family has a native or a classic histogram at a step. Fills `buckets` with those of a classic
    /// one.
    fn family_at_step<'f>(
        &self,
        family: &'f HistogramFamily,
        step: usize,
        at: QueryPosition,
        buckets: &mut Vec<ClassicBucket>,
    ) -> Option<FamilyKind<'f>> {
        buckets.clear();
        buckets.extend(
            family
                .buckets
                .iter()
                .filter_map(|(upper, column)| Some(ClassicBucket { upper: *upper, count: column.float(step)? })),
        );
        let native = family.natives.iter().find_map(|column| histogram_at(column, step));
        match (native, buckets.is_empty()) {
            (Some(_), false) => {
                self.warn_about_metric(
                    at,
                    "vector contains a mix of classic and native histograms",
                    family.labels.metric_name(),
                );
                None
            }
            (Some(native), true) => Some(FamilyKind::Native(native)),
            (None, false) => Some(FamilyKind::Classic),
            (None, true) => None,
        }
    }

    fn family_quantile(
        &self,
        family: &HistogramFamily,
        numbers: &[f64],
        at: QueryPosition,
        grid: StepGrid,
    ) -> SeriesColumn {
        let mut column = SeriesColumn::new(family.labels.clone(), grid.steps);
        let metric = family.labels.metric_name();
        let mut buckets = Vec::with_capacity(family.buckets.len());
        for (step, &q) in numbers.iter().enumerate() {
            if self.budget.is_cancelled() {
                break;
            }
            match self.family_at_step(family, step, at, &mut buckets) {
                None => {}
                Some(FamilyKind::Native(native)) => {
                    let (value, effect) = native.quantile(q);
                    const INPUT: &str = "input to histogram_quantile has NaN observations, result is";
                    match effect {
                        NanEffect::None => {}
                        NanEffect::Result => {
                            self.inform(at, eval::annotation::with_metric_name(&format!("{INPUT} NaN"), metric))
                        }
                        NanEffect::Skewed => self
                            .inform(at, eval::annotation::with_metric_name(&format!("{INPUT} skewed higher"), metric)),
                    }
                    column.set(step, value);
                }
                Some(FamilyKind::Classic) => column.set(step, self.classic_quantile(q, &mut buckets, metric, at)),
            }
        }
        column
    }

    fn classic_quantile(&self, q: f64, buckets: &mut Vec<ClassicBucket>, metric: &str, at: QueryPosition) -> f64 {
        if q.is_nan() {
            return f64::NAN;
        }
        if !(0.0..=1.0).contains(&q) {
            return if q < 0.0 { f64::NEG_INFINITY } else { f64::INFINITY };
        }
        match classic::normalize_buckets(buckets) {
            None => f64::NAN,
            Some(forced) => {
                if forced {
                    const TEXT: &str = "input to histogram_quantile needed to be fixed for monotonicity (see https://prometheus.io/docs/prometheus/latest/querying/functions/#histogram_quantile)";
                    self.inform(at, eval::annotation::with_metric_name(TEXT, metric));
                }
                classic::quantile(q, buckets)
            }
        }
    }

    fn family_fraction(
        &self,
        family: &HistogramFamily,
        lower: &[f64],
        upper: &[f64],
        at: QueryPosition,
        grid: StepGrid,
    ) -> SeriesColumn {
        let mut column = SeriesColumn::new(family.labels.clone(), grid.steps);
        let metric = family.labels.metric_name();
        let mut buckets = Vec::with_capacity(family.buckets.len());
        for step in 0..grid.steps {
            if self.budget.is_cancelled() {
                break;
            }
            match self.family_at_step(family, step, at, &mut buckets) {
                None => {}
                Some(FamilyKind::Native(native)) => {
                    if native.sum.is_nan() && native.count != native.buckets().iter().map(|b| b.count).sum::<f64>() {
                        const TEXT: &str =
                            "input to histogram_fraction has NaN observations, which are excluded from all fractions";
                        self.inform(at, eval::annotation::with_metric_name(TEXT, metric));
                    }
                    column.set(step, native.fraction(lower[step], upper[step]));
                }
                Some(FamilyKind::Classic) => {
                    let value = match classic::normalize_buckets(&mut buckets) {
                        None => f64::NAN,
                        Some(_) => classic::fraction(lower[step], upper[step], &buckets),
                    };
                    column.set(step, value);
                }
            }
        }
        column
    }
}

enum FamilyKind<'f> {
    Native(&'f NativeHistogram),
    /// The buckets are in the `buckets` parameter.
    Classic,
}

/// Parses the value of a label `le`.
fn parse_bound(text: &str) -> Option<f64> {
    text.parse::<f64>().ok().filter(|bound| !bound.is_nan())
}

/// Formats a number as OpenMetrics does in labels: whole numbers end with `.0`.
fn format_open_metrics(value: f64) -> String {
    let text = eval::number::format_general(value);
    if value.is_finite() && text.bytes().all(|b| b.is_ascii_digit() || b == b'-') { text + ".0" } else { text }
}
