//! What the reader of a signal provides, and the queries for labels that all signals answer with it.

use crate::backends::shard_heads::HeadQuery;
use crate::error::{QueryError, in_object};
use crate::read_control::parallel_reads::{MAX_PARALLEL_ITEMS, map_in_parallel};
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows, TenantScope};
use model::{Labels, Matcher, PackedLabels, TimeRange};
use std::collections::HashSet;
use transport::rows;
use transport::v1::SelectKind;
use transport::v1::select_reply::Reply;

/// The bytes that a label set takes besides its text.
const LABEL_SET_OVERHEAD_BYTES: usize = 48;

/// Reads the rows of one tenant and signal. Reads block, so it is used on the read pool only. Cheap to clone.
pub trait SignalReader: Clone + Send + Sync + 'static {
    /// The tenant's rows in one segment or block.
    type Object;

    fn new(scope: TenantScope) -> Self;

    fn rows(&self) -> &TenantRows;

    /// Whether an object can be opened without I/O.
    fn is_cached(&self, name: &str) -> bool;

    /// Returns `None` if the object has no rows of the tenant.
    fn open_object(&self, name: &str) -> Result<Option<Self::Object>, QueryError>;

    /// Is called after a visit, which may have changed the size of the object's cached reader.
    fn close_object(&self, _name: &str) {}

    /// Returns the matching label sets that have rows in an object.
    fn object_series(object: &Self::Object, matchers: &[Matcher], range: TimeRange) -> Result<Vec<Labels>, QueryError>;

    /// Adds the values that a label has in the matching series of an object.
    fn add_object_values(
        name: &str,
        object: &Self::Object,
        matchers: &[Matcher],
        range: TimeRange,
        values: &mut LabelValues<'_>,
    ) -> Result<(), QueryError>;

    /// Reads all matching rows that are not hidden, and passes each of their label sets at least once.
    fn visit_visible_series(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        visit: &mut dyn FnMut(&Labels),
    ) -> Result<(), QueryError>;

    /// Removes the objects from a snapshot whose matching label sets a derived object lists, and passes these.
    fn take_derived_series(
        &self,
        _snapshot: &mut RowSnapshot,
        _matchers: &[Matcher],
        _range: TimeRange,
        _visit: &mut dyn FnMut(Labels) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        Ok(())
    }

    /// Returns the matching label sets of series that are not stored, but computed from another signal. It charges
    /// them before it builds them.
    fn computed_series(&self, _matchers: &[Matcher], _range: TimeRange) -> Result<Vec<Labels>, QueryError> {
        Ok(Vec::new())
    }

    /// Adds the values that a label has in the [`Self::computed_series`].
    fn add_computed_values(
        &self,
        _matchers: &[Matcher],
        _range: TimeRange,
        _values: &mut LabelValues<'_>,
    ) -> Result<(), QueryError> {
        Ok(())
    }

    /// Visits objects in order. The next few are opened concurrently.
    fn visit_objects(
        &self,
        names: &[String],
        mut visit: impl FnMut(&str, &Self::Object) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let open = |name: &String| {
            self.rows().budget.check()?;
            self.open_object(name)
        };
        for round in names.chunks(MAX_PARALLEL_ITEMS) {
            // This only fills the cache, which bounds the memory of open objects.
            map_in_parallel(round, |name| !self.is_cached(name), |name| open(name).map(drop))?;
            for name in round {
                if let Some(object) = open(name)? {
                    visit(name, &object)?;
                    self.close_object(name);
                }
            }
        }
        Ok(())
    }

    /// Returns the label sets that have rows within the range.
    fn series(&self, matchers: &[Matcher], range: TimeRange) -> Result<HashSet<Labels>, QueryError> {
        let mut all = self.stored_series(matchers, range)?;
        all.extend(self.computed_series(matchers, range)?);
        Ok(all)
    }

    /// Like [`Self::series`], without the computed ones.
    fn stored_series(&self, matchers: &[Matcher], range: TimeRange) -> Result<HashSet<Labels>, QueryError> {
        let tenant_rows = self.rows();
        let range = tenant_rows.retention.clip(range);
        let mut snapshot = tenant_rows.snapshot(&tenant_rows.head_query(SelectKind::Series, matchers, range))?;
        let mut all = HashSet::new();
        let mut add = |labels: Labels| {
            let bytes = labels.packed().len() + LABEL_SET_OVERHEAD_BYTES;
            if all.insert(labels) { tenant_rows.budget.hold(bytes) } else { Ok(()) }
        };
        self.take_derived_series(&mut snapshot, matchers, range, &mut add)?;
        for reply in snapshot.heads {
            if let Reply::Labels(packed) = reply? {
                add(rows::decode_labels(&packed)?)?;
            }
        }
        self.visit_objects(&snapshot.objects, |name, object| {
            Self::object_series(object, matchers, range).map_err(in_object(name))?.into_iter().try_for_each(&mut add)
        })?;
        let (mut doubtful, mut visible): (HashSet<Labels>, HashSet<Labels>) =
            all.into_iter().partition(|labels| snapshot.hidden.may_hide(labels, range));
        if !doubtful.is_empty() {
            // Only their rows show whether a delete request hides them completely.
            self.visit_visible_series(matchers, range, &mut |labels| visible.extend(doubtful.take(labels)))?;
        }
        Ok(visible)
    }

    /// Returns the sorted values of a label. An empty `label` returns the names of all labels.
    fn label_values(&self, label: &str, matchers: &[Matcher], range: TimeRange) -> Result<Vec<Box<str>>, QueryError> {
        let mut values = self.stored_values(label, matchers, range)?;
        self.add_computed_values(matchers, range, &mut values)?;
        Ok(values.into_sorted())
    }

    /// Returns the values that a label has in the [`Self::stored_series`].
    fn stored_values<'r>(
        &'r self,
        label: &'r str,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<LabelValues<'r>, QueryError> {
        let tenant_rows = self.rows();
        let range = tenant_rows.retention.clip(range);
        let query = tenant_rows.head_query(SelectKind::LabelValues, matchers, range);
        let mut snapshot = tenant_rows.snapshot(&HeadQuery { argument: label.as_bytes(), ..query })?;
        let mut values = LabelValues { label, values: hashbrown::HashSet::new(), budget: &tenant_rows.budget };
        for reply in snapshot.heads.by_ref() {
            if let Reply::Values(list) = reply? {
                list.values.iter().try_for_each(|value| values.add_value(value))?;
            }
        }
        // With hidden rows, values may belong to series that are completely hidden.
        if !snapshot.hidden.is_empty() {
            values.values.clear();
            self.stored_series(matchers, range)?.iter().try_for_each(|labels| values.add_from_labels(labels.into()))?;
        } else {
            let mut add = |labels: Labels| values.add_from_labels(labels.as_packed());
            self.take_derived_series(&mut snapshot, matchers, range, &mut add)?;
            self.visit_objects(&snapshot.objects, |name, object| {
                Self::add_object_values(name, object, matchers, range, &mut values)
            })?;
        }
        Ok(values)
    }
}

/// The values of a label without duplicates.
pub struct LabelValues<'r> {
    /// Empty if the names of labels are collected.
    pub label: &'r str,
    values: hashbrown::HashSet<Box<str>>,
    budget: &'r ReadBudget,
}

impl LabelValues<'_> {
    /// Adds the values of a series.
    pub fn add_from_labels(&mut self, labels: PackedLabels<'_>) -> Result<(), QueryError> {
        match labels.get(self.label) {
            Some(value) => self.add_value(value),
            None if self.label.is_empty() => labels.iter().try_for_each(|(name, _)| self.add_value(name)),
            None => Ok(()),
        }
    }

    pub fn add_label(&mut self, name: &str, value: &str) -> Result<(), QueryError> {
        match self.label {
            "" => self.add_value(name),
            label if label == name => self.add_value(value),
            _ => Ok(()),
        }
    }

    pub fn add_value(&mut self, value: &str) -> Result<(), QueryError> {
        if self.values.contains(value) {
            return Ok(());
        }
        self.values.insert(value.into());
        self.budget.hold(value.len() + LABEL_SET_OVERHEAD_BYTES)
    }

    fn into_sorted(self) -> Vec<Box<str>> {
        let mut all: Vec<_> = self.values.into_iter().collect();
        all.sort_unstable();
        all
    }
}
