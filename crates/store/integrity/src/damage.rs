//! Finds out what a damaged or missing object still has, for queries and merges alike, and reports what it lacks.

use crate::error::{IntegrityError, UNDECODABLE_ADVICE};
use crate::loss_marker::LossMarker;
use crate::verify::check_name;
use block::{BlockError, ContainerDirectory, ObjectSource, PartDamage, PartEntry, SegmentReader, UnreadableCause};
use control::catalog::Catalog;
use model::{Signal, TenantId, TimeRange};
use objects::ObjectStorageError;
use signals::SignalRegistry;
use std::fmt;
use telemetry::Exposition;

/// A lost bucket must not cause a series for each of its objects.
const MAX_REPORTED_PARTS: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartCondition {
    Intact,
    /// Damaged, but all rows can be read.
    Repairable,
    /// Some rows or all of them cannot be read, because a checksum is wrong.
    Damaged,
    /// This program cannot read some rows or all of them, although their checksums are right.
    Undecodable,
    /// It has unreadable rows of both kinds.
    DamagedAndUndecodable,
    /// The bucket does not have the object.
    Missing,
    /// A loss marker has replaced the rows.
    Lost,
}

impl PartCondition {
    pub fn lacks_rows(self) -> bool {
        !matches!(self, PartCondition::Intact | PartCondition::Repairable)
    }

    /// Whether rows are unreadable because their bytes are wrong or gone.
    pub fn lacks_bytes(self) -> bool {
        self.lacks_rows() && self != PartCondition::Undecodable
    }

    /// Whether the part must be kept byte for byte.
    pub fn has_undecodable_rows(self) -> bool {
        matches!(self, PartCondition::Undecodable | PartCondition::DamagedAndUndecodable)
    }

    pub(crate) fn of_damage(damage: &PartDamage) -> PartCondition {
        match (damage.has_cause(UnreadableCause::Damaged), damage.has_cause(UnreadableCause::Undecodable)) {
            (true, true) => PartCondition::DamagedAndUndecodable,
            (true, false) => PartCondition::Damaged,
            (false, true) => PartCondition::Undecodable,
            (false, false) if *damage == PartDamage::default() => PartCondition::Intact,
            (false, false) => PartCondition::Repairable,
        }
    }

    fn name(self) -> &'static str {
        match self {
            PartCondition::Intact => "intact",
            PartCondition::Repairable => "repairable",
            PartCondition::Damaged => "damaged",
            PartCondition::Undecodable => "undecodable",
            PartCondition::DamagedAndUndecodable => "damaged and undecodable",
            PartCondition::Missing => "missing",
            PartCondition::Lost => "lost",
        }
    }
}

/// The condition of one tenant's part of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartFinding {
    /// For a loss marker, the object that had the rows.
    pub object: String,
    pub tenant: TenantId,
    pub signal: Signal,
    pub condition: PartCondition,
    pub unreadable_rows: u64,
    /// The times of the unreadable rows, or of all rows if there are none.
    pub times: TimeRange,
}

impl PartFinding {
    /// Returns the parts that the catalog lists for an object, as missing until they are examined.
    pub fn list_parts(catalog: &Catalog, name: &str) -> Vec<PartFinding> {
        let part = |tenant: &TenantId, signal, rows, times| PartFinding {
            object: name.to_owned(),
            tenant: tenant.clone(),
            signal,
            condition: PartCondition::Missing,
            unreadable_rows: rows,
            times,
        };
        if let Some(block) = catalog.block(name) {
            return vec![part(&block.tenant, block.signal, block.rows, TimeRange::new(block.min, block.max))];
        }
        let Some(segment) = catalog.segment(name) else { return Vec::new() };
        let signal = segment.shard.signal;
        segment
            .tenants
            .iter()
            .map(|own| part(&own.tenant, signal, own.rows, TimeRange::new(own.min, own.max)))
            .collect()
    }

    /// Like `list_parts`, for an object that has left the catalog.
    pub fn list_stored_parts(directory: &ContainerDirectory, name: &str) -> Vec<PartFinding> {
        let to_finding = |part: &PartEntry| PartFinding {
            object: name.to_owned(),
            tenant: part.tenant.clone(),
            signal: directory.meta.signal(),
            condition: PartCondition::Missing,
            unreadable_rows: part.rows,
            times: part.times,
        };
        directory.parts.iter().map(to_finding).collect()
    }

    /// Updates a listed part with what is stored. Returns its damage, or `None` if no row can be read.
    fn examine(
        &mut self,
        reader: &SegmentReader,
        signals: &SignalRegistry,
    ) -> Result<Option<PartDamage>, IntegrityError> {
        self.condition = PartCondition::Damaged;
        let is_own = check_name(&self.object, &reader.directory().meta).is_ok();
        let Some(sections) = reader.tenant_sections(&self.tenant).filter(|_| is_own) else { return Ok(None) };
        if let Some(marker) = LossMarker::read(&*sections)? {
            self.condition = PartCondition::Lost;
            self.object = marker.object;
            self.unreadable_rows = marker.rows;
            return Ok(None);
        }

        let signal = signals.get(self.signal).map_err(IntegrityError::UnknownSignal)?;
        let failed = |source| IntegrityError::Part { signal: self.signal, tenant: self.tenant.clone(), source };
        let Some(damage) = signal.find_damage(sections).map_err(failed)? else { return Ok(None) };

        self.condition = match PartCondition::of_damage(&damage) {
            PartCondition::Intact if reader.is_corrected() => PartCondition::Repairable,
            condition => condition,
        };
        if damage.is_wholly_undecodable() {
            return Ok(None);
        }

        self.unreadable_rows = damage.loss().map_or(0, |loss| loss.rows);
        if let Some(loss) = damage.loss() {
            self.times = self.times.intersect(loss.times);
        }
        Ok(Some(damage))
    }

    fn format_times(&self) -> [String; 2] {
        [self.times.min, self.times.max].map(|time| {
            let timestamp = jiff::Timestamp::from_millisecond(time.div_euclid(self.signal.units_per_milli()));
            timestamp.map_or_else(|_| time.to_string(), |timestamp| timestamp.to_string())
        })
    }
}

impl fmt::Display for PartFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PartFinding { object, condition, unreadable_rows, .. } = self;
        let [from, to] = self.format_times();
        write!(f, "{object} is {}: {unreadable_rows} rows from {from} to {to} cannot be read", condition.name())?;
        if *condition == PartCondition::Undecodable {
            write!(f, "; {UNDECODABLE_ADVICE}")?;
        }
        Ok(())
    }
}

/// What can be read of an object.
pub struct SalvagedObject {
    /// Leaves out the damage of the examined parts. `None` if the object cannot be opened.
    pub reader: Option<SegmentReader>,
    pub findings: Vec<PartFinding>,
}

impl SalvagedObject {
    /// Reads some of the parts that [`PartFinding::list_parts`] returns, completely. Blocks on I/O.
    ///
    /// # Errors
    /// The store fails, or a newer release has written the object. Neither is damage.
    pub fn examine(
        object: impl ObjectSource + 'static,
        mut findings: Vec<PartFinding>,
        signals: &SignalRegistry,
    ) -> Result<SalvagedObject, IntegrityError> {
        let mut reader = match SegmentReader::open_correcting(object) {
            Err(BlockError::Store(ObjectStorageError::NotFound { .. })) => {
                return Ok(SalvagedObject { reader: None, findings });
            }
            Err(BlockError::Corrupt { .. }) => {
                findings.iter_mut().for_each(|finding| finding.condition = PartCondition::Damaged);
                return Ok(SalvagedObject { reader: None, findings });
            }
            opened => opened?,
        };

        for finding in &mut findings {
            let damage = finding.examine(&reader, signals)?;
            reader.skip_damage(&finding.tenant, damage.as_ref());
        }
        Ok(SalvagedObject { reader: Some(reader), findings })
    }
}

/// Writes a series for each part that is not intact. `found_by` is the role that reports them.
pub fn write_damage_metric<'f>(findings: impl Iterator<Item = &'f PartFinding>, found_by: &str, out: &mut Exposition) {
    for finding in findings.filter(|finding| finding.condition != PartCondition::Intact).take(MAX_REPORTED_PARTS) {
        let [from, to] = finding.format_times();
        let labels = [
            ("object", finding.object.as_str()),
            ("tenant", finding.tenant.as_str()),
            ("signal", finding.signal.name()),
            ("from", &from),
            ("to", &to),
            ("condition", finding.condition.name()),
            ("found_by", found_by),
        ];
        let help = "Rows that cannot be read, for each damaged or missing object and tenant.";
        out.gauge("ouro_damaged_object_rows", help, &labels, finding.unreadable_rows as f64);
    }
}
