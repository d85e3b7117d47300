//! Operators between two vectors, matched by labels: one-to-one, many-to-one and one-to-many.

use crate::{
    aggregate::is_reserved,
    annotation::AnnotationSink,
    binary::{BinaryOperator, MatchCardinality, VectorMatching, cell::apply_operator},
    budget::EvalBudget,
    column::{ColumnCell, SeriesColumn},
    error::EvalError,
    merged_columns::with_label,
};
use hashbrown::HashMap;
use model::Labels;
use std::collections::BTreeMap;

impl VectorMatching {
    /// Returns the labels that two series must share to match.
    pub fn signature(&self, labels: &Labels) -> Labels {
        let named = |name: &str| self.labels.iter().any(|l| l == name);
        match self.on {
            true => labels.keep(named),
            false => labels.without(|name| is_reserved(name) || named(name)),
        }
    }

    /// Whether the "one" side is the left one.
    pub fn one_is_left(&self) -> bool {
        self.cardinality == MatchCardinality::OneToMany
    }
}

/// The operator of a join and its modifiers.
#[derive(Debug, Clone, Copy)]
pub struct JoinOptions {
    pub op: BinaryOperator,
    /// The `bool` modifier.
    pub return_bool: bool,
    /// Keep metric names and set [`SeriesColumn::drop_name`] instead.
    pub delay_names: bool,
}

/// Joins two vectors. Push all series of the "one" side first (the right one, except for `group_right`), then each
/// series of the "many" side, then call `finish`. Only the "one" side is kept in memory. Results are emitted
/// immediately, so series with equal labels can be emitted several times, each with other steps.
pub struct VectorJoin<'a> {
    options: JoinOptions,
    matching: &'a VectorMatching,
    steps: usize,
    budget: &'a EvalBudget<'a>,
    groups: HashMap<Labels, MatchGroup>,
    /// Steps at which two series of the "one" side have the same signature, with the error text. It is an error only if
    /// the "many" side has a value there.
    duplicates: BTreeMap<usize, String>,
    /// The steps emitted for each label set. Only filled where two input series can produce the same labels.
    emitted_steps: HashMap<Labels, StepSet>,
}

/// The series of the "one" side with the same signature.
#[derive(Default)]
struct MatchGroup {
    columns: Vec<SeriesColumn>,
    /// The steps at which a series of the "many" side has matched.
    matched_steps: StepSet,
}

/// A set of steps, with one bit each.
#[derive(Default, Clone)]
struct StepSet(Vec<u64>);

impl StepSet {
    fn new(steps: usize) -> StepSet {
        StepSet(vec![0; steps.div_ceil(64)])
    }

    fn contains(&self, step: usize) -> bool {
        self.0.get(step / 64).is_some_and(|bits| bits >> (step % 64) & 1 == 1)
    }

    fn insert(&mut self, step: usize) {
        self.0[step / 64] |= 1 << (step % 64);
    }

    fn size_bytes(steps: usize) -> usize {
        steps.div_ceil(64) * 8
    }
}

/// Receives the results of a join.
pub type ColumnSink<'s> = &'s mut dyn FnMut(SeriesColumn) -> Result<(), EvalError>;

/// The results for one series of the "many" side, usually few.
struct JoinedColumns {
    columns: Vec<SeriesColumn>,
    /// The index of the result for each matching series, to look it up only once and not at every step.
    column_by_partner: Vec<Option<usize>>,
}

impl JoinedColumns {
    fn new(partners: usize) -> JoinedColumns {
        JoinedColumns { columns: Vec::new(), column_by_partner: vec![None; partners] }
    }
}

impl<'a> VectorJoin<'a> {
    pub fn new(
        options: JoinOptions,
        matching: &'a VectorMatching,
        steps: usize,
        budget: &'a EvalBudget<'a>,
    ) -> VectorJoin<'a> {
        VectorJoin {
            options,
            matching,
            steps,
            budget,
            groups: HashMap::new(),
            duplicates: BTreeMap::new(),
            emitted_steps: HashMap::new(),
        }
    }

    /// Adds a series of the "one" side.
    pub fn push_one(&mut self, column: SeriesColumn) -> Result<(), EvalError> {
        self.budget.charge(column.size())?;
        let signature = self.matching.signature(&column.labels);
        let side = self.groups.entry(signature.clone()).or_default();
        let contested = if side.columns.is_empty() { 0..0 } else { column.occupied_steps() };
        for step in self.budget.steps(contested) {
            if !column.has_value(step) {
                continue;
            }
            if let Some(other) = side.columns.iter().find(|c| c.has_value(step))
                && !self.duplicates.contains_key(&step)
            {
                let which = if self.matching.one_is_left() { "left" } else { "right" };
                // Sorted, so that the text does not depend on the order of the series.
                let mut both = [column.labels.to_string(), other.labels.to_string()];
                both.sort();
                let text = format!(
                    "found duplicate series for the match group {signature} on the {which} hand-side of the operation: [{}];many-to-many matching not allowed: matching labels must be unique on one side",
                    both.join(", ")
                );
                self.budget.charge(text.len() + 64)?;
                self.duplicates.insert(step, text);
            }
        }
        // Most groups have a single series.
        if side.columns.is_empty() {
            side.columns.reserve_exact(1);
        }
        side.columns.push(column);
        Ok(())
    }

    /// Returns the error that the "one" side causes if any series of the "many" side has a value at a certain step.
    pub fn find_duplicate(&self) -> Option<EvalError> {
        self.duplicates.values().next().map(|text| EvalError::DuplicateSeries(text.clone()))
    }

    /// Joins a series of the "many" side and emits the results.
    pub fn push_many(
        &mut self,
        column: &SeriesColumn,
        annotate: AnnotationSink<'_>,
        sink: ColumnSink<'_>,
    ) -> Result<(), EvalError> {
        self.budget.check_cancelled()?;
        let signature = self.matching.signature(&column.labels);
        if let Some((_, text)) = self.duplicates.iter().find(|(step, _)| column.has_value(**step)) {
            return Err(EvalError::DuplicateSeries(text.clone()));
        }
        let fill = self.fill_one();
        let mut side = match self.groups.remove(&signature) {
            Some(side) => side,
            // With a fill value, series without a match count as well.
            None if fill.is_some() => MatchGroup::default(),
            None => return Ok(()),
        };
        if side.matched_steps.0.is_empty() {
            self.budget.charge(StepSet::size_bytes(self.steps))?;
            side.matched_steps = StepSet::new(self.steps);
        }
        let outcome = self.join_steps(column, &mut side, &signature, fill, annotate);
        self.groups.insert(signature, side);
        // With one-to-one matching each signature has one series per step, so results cannot overlap.
        let one_to_one = self.matching.cardinality == MatchCardinality::OneToOne;
        let mut results = outcome?.into_iter().filter(|column| !column.is_empty());
        if one_to_one {
            results.try_for_each(sink)
        } else {
            results.try_for_each(|column| self.emit_unique(column, &mut *sink))
        }
    }

    /// The matching series can change from step to step. Steps with the same match form one result.
    fn join_steps(
        &mut self,
        column: &SeriesColumn,
        side: &mut MatchGroup,
        signature: &Labels,
        fill: Option<f64>,
        annotate: AnnotationSink<'_>,
    ) -> Result<Vec<SeriesColumn>, EvalError> {
        let one_to_one = self.matching.cardinality == MatchCardinality::OneToOne;
        let one_is_left = self.matching.one_is_left();
        let mut results = JoinedColumns::new(side.columns.len() + 1);
        for step in self.budget.steps(column.occupied_steps()) {
            let many = column.get(step);
            if many.is_absent() {
                continue;
            }
            let partner = side.columns.iter().position(|one| one.has_value(step));
            let one = match (partner, fill) {
                (Some(at), _) => side.columns[at].get(step),
                (None, Some(value)) => ColumnCell::Float(value),
                (None, None) => continue,
            };
            if one_to_one && side.matched_steps.contains(step) {
                return Err(EvalError::execution(
                    "multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)",
                ));
            }
            side.matched_steps.insert(step);
            let (left, right) = if one_is_left { (one, many) } else { (many, one) };
            let outcome = apply_operator(self.options.op, left, right, self.options.return_bool, false, annotate);
            let slot = partner.unwrap_or(side.columns.len());
            let result = match results.column_by_partner[slot] {
                Some(result) => result,
                None => {
                    let (labels, drop_name) = match partner {
                        Some(at) => (&side.columns[at].labels, side.columns[at].drop_name),
                        None => (signature, false),
                    };
                    let drop_name = self.marks_name_for_removal(if one_is_left { drop_name } else { column.drop_name });
                    let name = self.result_labels(&column.labels, labels);
                    self.find_or_add_column(&mut results, slot, name, drop_name)
                }
            };
            results.columns[result].set_cell(step, outcome.as_cell());
        }
        Ok(results.columns)
    }

    /// Returns the index of the result with these labels, creating it if needed.
    fn find_or_add_column(&self, results: &mut JoinedColumns, slot: usize, labels: Labels, drop_name: bool) -> usize {
        let known = results.columns.iter().position(|c| c.labels == labels && c.drop_name == drop_name);
        let at = known.unwrap_or_else(|| {
            let mut column = SeriesColumn::new(labels, self.steps);
            column.drop_name = drop_name;
            results.columns.push(column);
            results.columns.len() - 1
        });
        results.column_by_partner[slot] = Some(at);
        at
    }

    /// Emits a result.
    ///
    /// # Errors
    /// A result with the same labels already has a value at one of the steps.
    fn emit_unique(&mut self, column: SeriesColumn, sink: ColumnSink<'_>) -> Result<(), EvalError> {
        if column.is_empty() {
            return Ok(());
        }
        if !self.emitted_steps.contains_key(&column.labels) {
            self.budget.charge(StepSet::size_bytes(self.steps) + 2 * column.labels.packed().len() + 64)?;
        }
        let made = self.emitted_steps.entry(column.labels.clone()).or_insert_with(|| StepSet::new(self.steps));
        for step in column.occupied_steps().filter(|step| column.has_value(*step)) {
            if made.contains(step) {
                return Err(EvalError::execution(
                    "multiple matches for labels: grouping labels must ensure unique matches",
                ));
            }
            made.insert(step);
        }
        sink(column)
    }

    /// Emits the series that only the "one" side has, if there is a fill value.
    pub fn finish(mut self, annotate: AnnotationSink<'_>, sink: ColumnSink<'_>) -> Result<(), EvalError> {
        let Some(value) = self.fill_many() else { return Ok(()) };
        let one_is_left = self.matching.one_is_left();
        for (signature, side) in std::mem::take(&mut self.groups) {
            for one in &side.columns {
                self.budget.check_cancelled()?;
                let drop_name = self.marks_name_for_removal(false);
                let mut result = SeriesColumn::new(self.result_labels(&signature, &one.labels), self.steps);
                result.drop_name = drop_name;
                for step in (0..self.steps).filter(|step| one.has_value(*step) && !side.matched_steps.contains(*step)) {
                    if let Some(text) = self.duplicates.get(&step) {
                        return Err(EvalError::DuplicateSeries(text.clone()));
                    }
                    let cells = (one.get(step), ColumnCell::Float(value));
                    let (left, right) = if one_is_left { cells } else { (cells.1, cells.0) };
                    let outcome =
                        apply_operator(self.options.op, left, right, self.options.return_bool, false, annotate);
                    result.set_cell(step, outcome.as_cell());
                }
                self.emit_unique(result, sink)?;
            }
        }
        Ok(())
    }

    /// The fill value for the "one" side. With `group_right`, "left" in the fill modifiers still means the "many" side,
    /// although it is written on the right, as in Prometheus.
    fn fill_one(&self) -> Option<f64> {
        self.matching.fill_right
    }

    fn fill_many(&self) -> Option<f64> {
        self.matching.fill_left
    }

    fn marks_name_for_removal(&self, before: bool) -> bool {
        self.options.delay_names && (before || self.options.return_bool || self.options.op.drops_name())
    }

    /// Returns the labels of the result for a series of the "many" side and one of the "one" side.
    fn result_labels(&self, many: &Labels, one: &Labels) -> Labels {
        let drop_now = !self.options.delay_names && (self.options.op.drops_name() || self.options.return_bool);
        let base = if drop_now { many.without(is_reserved) } else { many.clone() };
        let named = |name: &str| self.matching.labels.iter().any(|l| l == name);
        if self.matching.cardinality == MatchCardinality::OneToOne {
            return if self.matching.on { base.keep(named) } else { base.without(named) };
        }
        self.matching.include.iter().fold(base, |labels, name| with_label(&labels, name, one.value(name)))
    }
}
