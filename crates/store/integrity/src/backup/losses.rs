//! Finds the rows that a segment or block lacks, by the same examination that queries and merges use.

use crate::backup::error::BackupError;
use crate::catalog_copies::run_blocking;
use crate::damage::{PartCondition, PartFinding, SalvagedObject};
use crate::loaded_object::LoadedObject;
use bytes::Bytes;
use control::catalog::Catalog;
use signals::SignalRegistry;
use std::collections::BTreeMap;

pub(crate) struct ExaminedObject {
    /// `None` if the object is missing, or another installation's object has its name.
    pub data: Option<Bytes>,
    /// Whether it has a readable directory, which shows that it is the catalog's object.
    pub is_recognized: bool,
    /// False also for damage that costs no rows. Undecodable rows are no damage, but they are among the losses.
    pub is_intact: bool,
    pub losses: Vec<PartFinding>,
}

impl ExaminedObject {
    pub fn is_better_than(&self, other: &ExaminedObject) -> bool {
        self.is_recognized && (!other.is_recognized || self.lost_rows() < other.lost_rows())
    }

    fn lost_rows(&self) -> u64 {
        self.losses.iter().map(|loss| loss.unreadable_rows).sum()
    }
}

/// Decodes all rows of an object that the catalog lists.
pub(crate) async fn examine_object(
    catalog: &Catalog,
    name: &str,
    data: Option<Bytes>,
    signals: &SignalRegistry,
) -> Result<ExaminedObject, BackupError> {
    let parts = PartFinding::list_parts(catalog, name);
    let mut unreadable = ExaminedObject { data: None, is_recognized: false, is_intact: false, losses: parts.clone() };
    let Some(data) = data else { return Ok(unreadable) };

    let object = LoadedObject { name: name.to_owned(), data: data.clone() };
    let signals = signals.clone();
    let salvaged = run_blocking(move || SalvagedObject::examine(object, parts, &signals)).await?;
    // No request can fail here. An error means that this program cannot read the bytes, so it cannot vouch for any row.
    let Ok(SalvagedObject { reader: Some(reader), mut findings }) = salvaged else {
        for loss in &mut unreadable.losses {
            loss.condition = PartCondition::Damaged;
        }
        return Ok(ExaminedObject { data: Some(data), ..unreadable });
    };
    if Some(reader.directory().meta.created()) != created_time(catalog, name) {
        return Ok(unreadable);
    }

    let is_intact = !reader.is_corrected()
        && findings
            .iter()
            .all(|finding| matches!(finding.condition, PartCondition::Intact | PartCondition::Undecodable));
    findings.retain(|finding| finding.condition.lacks_rows());
    Ok(ExaminedObject { data: Some(data), is_recognized: true, is_intact, losses: findings })
}

/// Tells objects of one name apart. `None` if the catalog has no such segment or block.
pub(crate) fn created_time(catalog: &Catalog, name: &str) -> Option<i64> {
    catalog.segment(name).map(|segment| segment.created).or_else(|| catalog.block(name).map(|block| block.created))
}

/// Sums the rows whose bytes are wrong or gone, by object.
pub(crate) fn count_lost_rows(losses: &[PartFinding]) -> BTreeMap<String, u64> {
    let mut by_object = BTreeMap::new();
    for loss in losses.iter().filter(|loss| loss.condition.lacks_bytes()) {
        *by_object.entry(loss.object.clone()).or_default() += loss.unreadable_rows;
    }
    by_object
}

/// Whether the losses exceed the `known` ones of a backup.
pub(crate) fn has_new_loss(known: &BTreeMap<String, u64>, losses: &[PartFinding]) -> bool {
    count_lost_rows(losses).iter().any(|(object, rows)| known.get(object).is_none_or(|known| known < rows))
}
