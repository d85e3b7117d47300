//! A plan as a value: units that together have each selected row once.

use crate::error::QueryError;
use crate::log_plan::tenant_scan::TenantScan;
use crate::log_rows::duplicate_rows::UnopenedObjects;
use crate::log_rows::pending_object::PendingObject;
use crate::log_rows::rollups::source_runs::SourceRun;
use crate::read_control::parallel_reads::map_on_threads;
use crate::read_control::read_budget::MemoryCharge;
use crate::result_cache::PartialKey;
use crate::rows::tenant_rows::TenantRows;
use delete_filter::HiddenRows;
use eval::source::{PageIter, PartialResult};
use logs::{LineSelection, RowGroupRange};
use model::{TimeGrid, TimeRange, lock};
use std::sync::{Arc, Mutex};
use stored_logs::rollup::SumInterval;

/// How many units may wait for the object store at once. Each makes its requests concurrently too.
pub const MAX_WAITING_UNITS: usize = 8;

/// The units of each tenant are consecutive, and in the order in which their rows were received.
#[derive(Default)]
pub struct ScanPlan {
    pub units: Vec<ScanUnit>,
}

pub struct ScanUnit {
    pub scope: UnitScope,
    pub source: UnitSource,
}

/// Which rows of its source a unit has. Cheap to clone.
#[derive(Clone)]
pub struct UnitScope {
    /// Also has the labels that the rows get.
    pub tenant: Arc<TenantScan>,
    pub range: TimeRange,
    /// `None` if no selected row can be hidden.
    pub hidden: Option<Arc<HiddenRows>>,
}

pub enum UnitSource {
    Objects(ObjectSet),
    RowGroups(RowGroupScan),
    /// Lines of heads that no object has.
    HeadLines(HeadLines),
    /// What leaders have evaluated with the lines of their heads.
    HeadResults(Vec<PartialResult>),
    RollupSums(Vec<(SourceRun, SumInterval)>),
    /// The partial result of some row groups. The unit has the intervals that end within its range.
    CachedResult {
        partial: Arc<[u8]>,
        group_count: usize,
    },
}

/// Objects that are not open, oldest first. They may repeat rows of each other, but of no other unit.
pub struct ObjectSet {
    pub objects: Vec<PendingObject>,
    /// These may repeat rows of any object of the tenant.
    pub head_lines: Option<HeadLines>,
    /// The tenant's objects that rules have moved to other units.
    pub moved: UnopenedObjects,
}

pub struct HeadLines {
    pub pages: PageIter<'static>,
    pub head_count: usize,
}

#[derive(Clone)]
pub struct RowGroupScan {
    /// Their reader leaves out the rows that another unit has.
    pub groups: RowGroupRange,
    /// See [`eval::source::ScanOptions::time_grid`].
    pub time_grid: TimeGrid,
    /// Set if the partial result of the unit is cached.
    pub cache_key: Option<PartialKey>,
    /// For the readers that were opened together with this one.
    pub reader_charge: Arc<MemoryCharge>,
}

/// A rule for unopened objects. It may block.
type ObjectRule<'r> = &'r (dyn Fn(UnitScope, ObjectSet) -> Result<Vec<ScanUnit>, QueryError> + Sync);

/// A unit that a rule takes on one of several threads.
struct UnitSlot {
    is_chosen: bool,
    unit: Mutex<Option<ScanUnit>>,
}

impl ScanPlan {
    /// Returns the rows of any of its tenants, for what a query shares: the backends and the budget.
    pub fn any_rows(&self) -> Option<&TenantRows> {
        self.units.first().map(|unit| &unit.scope.tenant.rows)
    }

    pub fn object_sets(&self) -> impl Iterator<Item = &ObjectSet> {
        self.units.iter().filter_map(ScanUnit::object_set)
    }

    /// Replaces each unit by those that a rule returns for it.
    pub fn rewrite(self, rule: impl FnMut(ScanUnit) -> Vec<ScanUnit>) -> ScanPlan {
        ScanPlan { units: self.units.into_iter().flat_map(rule).collect() }
    }

    /// Like [`Self::rewrite`], for units of unopened objects. Those that may wait for the object store get threads.
    pub fn rewrite_objects(self, rule: ObjectRule<'_>) -> Result<ScanPlan, QueryError> {
        self.rewrite_chosen_objects(&|_| true, rule)
    }

    /// Like [`Self::rewrite_objects`], for the units at some positions.
    pub fn rewrite_chosen_objects(
        self,
        is_chosen: &dyn Fn(usize) -> bool,
        rule: ObjectRule<'_>,
    ) -> Result<ScanPlan, QueryError> {
        let to_slot = |(position, unit)| UnitSlot { is_chosen: is_chosen(position), unit: Mutex::new(Some(unit)) };
        let slots: Vec<UnitSlot> = self.units.into_iter().enumerate().map(to_slot).collect();
        let needs_io = |slot: &UnitSlot| slot.is_chosen && lock(&slot.unit).as_ref().is_some_and(ScanUnit::needs_io);
        let rewritten = map_on_threads(MAX_WAITING_UNITS, &slots, needs_io, |slot| match lock(&slot.unit).take() {
            Some(ScanUnit { scope, source: UnitSource::Objects(set) }) if slot.is_chosen => rule(scope, set),
            other => Ok(Vec::from_iter(other)),
        })?;
        Ok(ScanPlan { units: rewritten.into_iter().flatten().collect() })
    }
}

impl ScanUnit {
    pub fn object_set(&self) -> Option<&ObjectSet> {
        if let UnitSource::Objects(set) = &self.source { Some(set) } else { None }
    }

    fn needs_io(&self) -> bool {
        self.object_set().is_some_and(|set| set.objects.iter().any(|object| !self.scope.is_open(object)))
    }
}

impl UnitScope {
    /// Returns the scope of all selected rows of a tenant.
    pub fn new(tenant: TenantScan, hidden: Arc<HiddenRows>) -> UnitScope {
        let hidden = Some(hidden).filter(|hidden| hidden.may_hide_selection(&tenant.selection.matchers));
        UnitScope { range: tenant.selection.range, tenant: Arc::new(tenant), hidden }
    }

    pub fn unit(&self, source: UnitSource) -> ScanUnit {
        ScanUnit { scope: self.clone(), source }
    }

    /// Returns a unit with the objects, unless there is nothing to read.
    pub fn object_units(&self, set: ObjectSet) -> Vec<ScanUnit> {
        if set.objects.is_empty() && set.head_lines.is_none() {
            return Vec::new();
        }
        vec![self.unit(UnitSource::Objects(set))]
    }

    pub fn with_range(&self, range: TimeRange) -> UnitScope {
        UnitScope { range, ..self.clone() }
    }

    pub fn has_same_tenant(&self, other: &UnitScope) -> bool {
        Arc::ptr_eq(&self.tenant, &other.tenant)
    }

    /// Returns what the store reads for the unit.
    pub fn selection(&self) -> LineSelection {
        let selection = self.tenant.selection.clone();
        let needs_lines = selection.needs_lines || self.hidden.as_ref().is_some_and(|hidden| hidden.needs_lines());
        LineSelection { range: self.range, needs_lines, ..selection }
    }

    /// Returns the limit of a search for the store. It has none if lines that it counts may be dropped later.
    pub fn store_limit(&self, limit: Option<usize>) -> Option<usize> {
        if self.hidden.is_some() || self.tenant.labeler.filters_streams() { None } else { limit }
    }

    /// Whether an object can be read without a request for its index.
    pub fn is_open(&self, object: &PendingObject) -> bool {
        let rows = &self.tenant.rows;
        rows.backends.object_readers.has_logs(&object.name, &rows.tenant)
    }

    pub fn estimate_rows(&self, object: &PendingObject) -> u64 {
        object.estimate_rows(&self.tenant.rows, &self.tenant.catalog)
    }

    pub fn estimate_set_rows(&self, set: &ObjectSet) -> u64 {
        set.objects.iter().map(|object| self.estimate_rows(object)).sum()
    }
}

impl ObjectSet {
    /// Whether another querier can read all its rows.
    pub fn is_stored(&self) -> bool {
        self.head_lines.is_none() && self.objects.iter().all(PendingObject::can_be_sent)
    }

    pub fn new(objects: Vec<PendingObject>) -> ObjectSet {
        ObjectSet { objects, head_lines: None, moved: UnopenedObjects::default() }
    }
}
