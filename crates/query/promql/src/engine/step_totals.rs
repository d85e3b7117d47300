//! Histograms of which a query uses only counts and sums, as two numbers per step, and their sums by group.

use eval::{
    EvalError,
    aggregate::{SeriesGrouping, is_reserved},
    budget::EvalBudget,
    column::{ABSENT, SeriesColumn, is_absent},
    histogram::NativeHistogram,
    number::KahanSum,
};
use model::{Labels, histogram::ResetHint};
use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
};

/// Takes a series, and totals for steps at which that has no value.
pub(super) type TotalsSink<'s> = &'s mut dyn FnMut(SeriesColumn, Option<StepTotals>) -> Result<(), EvalError>;

/// The counts and sums of gauge histograms of one series.
pub(super) struct StepTotals {
    /// An empty histogram with their custom bounds, on which annotations depend.
    layout: NativeHistogram,
    /// The count is [`ABSENT`] at steps without a histogram.
    steps: Vec<(f64, KahanSum)>,
}

impl StepTotals {
    pub const BYTES_PER_STEP: usize = size_of::<(f64, KahanSum)>();

    pub fn new(layout: &NativeHistogram, steps: usize) -> StepTotals {
        let layout = NativeHistogram { reset: ResetHint::Gauge, ..layout.empty_like() };
        StepTotals { layout, steps: vec![(ABSENT, KahanSum::default()); steps] }
    }

    /// Whether such a histogram can be added to these without an annotation.
    pub fn accepts(&self, layout: &NativeHistogram) -> bool {
        self.layout.is_custom() == layout.is_custom() && self.layout.custom == layout.custom
    }

    pub fn add(&mut self, step: usize, count: f64, sum: f64) {
        let totals = &mut self.steps[step];
        if is_absent(totals.0) {
            *totals = (count, KahanSum::new(sum));
        } else {
            totals.0 += count;
            totals.1.add(sum);
        }
    }

    /// Calls `each` with each step that has a histogram.
    pub fn for_each(mut self, mut each: impl FnMut(usize, &NativeHistogram)) {
        for (step, (count, sum)) in self.steps.iter().enumerate().filter(|(_, (count, _))| !is_absent(*count)) {
            self.layout.count = *count;
            self.layout.sum = sum.value();
            each(step, &self.layout);
        }
    }

    fn into_column(self, (labels, drop_name): GroupKey) -> SeriesColumn {
        let mut column = SeriesColumn::new(labels, self.steps.len());
        column.drop_name = drop_name;
        self.for_each(|step, histogram| column.set_histogram(step, Arc::new(histogram.clone())));
        column
    }
}

/// The labels of a group and those of its metric, which annotations name, and whether the name is marked for removal.
type GroupKey = (Labels, bool);

/// Adds up totals before `sum`, which then gets one series of histograms for each group.
pub(super) struct GroupedTotals<'a> {
    grouping: &'a SeriesGrouping,
    budget: &'a EvalBudget<'a>,
    groups: BTreeMap<GroupKey, StepTotals>,
}

impl<'a> GroupedTotals<'a> {
    pub fn new(grouping: &'a SeriesGrouping, budget: &'a EvalBudget<'a>) -> GroupedTotals<'a> {
        GroupedTotals { grouping, budget, groups: BTreeMap::new() }
    }

    /// Adds the totals of a series. Returns them as histograms if their bounds differ from those of the group.
    pub fn add(&mut self, series: &SeriesColumn, totals: StepTotals) -> Result<Option<SeriesColumn>, EvalError> {
        let SeriesGrouping { without, labels } = self.grouping;
        let is_kept = |name: &str| is_reserved(name) || labels.iter().any(|label| label == name) != *without;
        match self.groups.entry((series.labels.keep(is_kept), series.drop_name)) {
            Entry::Vacant(group) => {
                self.budget.charge(group_bytes(group.key(), &totals))?;
                group.insert(totals);
            }
            Entry::Occupied(group) if group.get().accepts(&totals.layout) => {
                let group = group.into_mut();
                totals.for_each(|step, histogram| group.add(step, histogram.count, histogram.sum));
            }
            Entry::Occupied(group) => return Ok(Some(totals.into_column(group.key().clone()))),
        }
        Ok(None)
    }

    pub fn into_columns(self) -> impl Iterator<Item = SeriesColumn> {
        self.groups.into_iter().map(move |(key, totals)| {
            self.budget.release(group_bytes(&key, &totals));
            totals.into_column(key)
        })
    }
}

fn group_bytes((labels, _): &GroupKey, totals: &StepTotals) -> usize {
    size_of::<(GroupKey, StepTotals)>() + labels.packed().len() + size_of_val(&*totals.steps)
}
