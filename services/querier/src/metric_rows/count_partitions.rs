//! Reads the blocks of a large exact count one partition after the other.
//!
//! Partitions have no series in common. Merging them would hold millions of series, and look for each in all blocks.

use crate::error::{QueryError, in_object};
use crate::metric_rows::count_subtotals::{do_subtotals_suffice, has_further_labels, read_subtotals};
use crate::metric_rows::object_series::{MatchedObjects, find_matched_objects};
use crate::metric_rows::series_partitions::partition_series;
use crate::object_cache::object_alias::stored_name;
use crate::read_control::parallel_reads::map_in_parallel;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use control::catalog::counts::{CountCell, SeriesPartition};
use eval::source::SeriesIter;
use metrics::{SeriesMerge, SeriesProjection};
use model::{Matcher, SeriesSamples, TimeRange};
use std::sync::Arc;

/// A thread opens further partitions at once, up to this many objects.
const OBJECTS_PER_ROUND: usize = 8;
/// One partition has few series in each block, so waiting for the store takes most of the time.
const OBJECTS_OF_ONE_PARTITION: usize = 32;

/// The objects of a selection, divided by the hash of a label.
pub struct CountPartitions {
    rows: TenantRows,
    matchers: Vec<Matcher>,
    catalog: Arc<Catalog>,
    /// Oldest first.
    objects: Vec<String>,
    /// One of the smallest partitions among them.
    finest: SeriesPartition,
    need: SeriesNeed,
    blocks_per_round: usize,
}

#[derive(Clone, Copy, PartialEq)]
pub enum SeriesNeed {
    /// Each series once, in the order of their labels. All partitions are open at once.
    Sorted,
    Whole,
    /// See [`eval::source::SelectHints::sums_only`].
    Sums,
}

/// What a thread opens at once.
#[derive(Clone)]
enum ReadRound {
    Partitions(Vec<u32>),
    Blocks(Vec<String>),
}

fn cell_of<'c>(catalog: &'c Catalog, name: &str) -> Option<&'c CountCell> {
    catalog.block(stored_name(name))?.counts.as_deref()
}

fn partition_of<'c>(catalog: &'c Catalog, name: &str) -> Option<&'c SeriesPartition> {
    cell_of(catalog, name).map(|cell| &cell.partition)
}

/// Returns one of the smallest partitions, if the objects have several of them.
pub fn find_finest_partition<'c>(catalog: &'c Catalog, objects: &[String]) -> Option<&'c SeriesPartition> {
    let mut all = objects.iter().filter_map(|name| partition_of(catalog, name));
    let finest = all.clone().max_by_key(|partition| partition.count)?;
    all.any(|other| !other.overlaps(finest)).then_some(finest)
}

/// Whether no two blocks can have a sample of the same series and time.
fn are_blocks_disjoint(catalog: &Catalog, objects: &[String]) -> bool {
    let count_of = |name: &String| cell_of(catalog, name).map(|cell| &cell.count);
    let mut blocks = objects.iter().filter_map(|name| catalog.block(stored_name(name)));
    objects.iter().all(|name| count_of(name) == count_of(&objects[0]))
        && !blocks.any(|block| catalog.is_set_aside(block))
}

/// Returns a partition of a divided count, if subtotals can replace all its blocks. A block has many times their labels.
fn find_subtotalled_partition<'c>(
    catalog: &'c Catalog,
    objects: &[String],
    matchers: &[Matcher],
    projection: &SeriesProjection,
) -> Option<&'c SeriesPartition> {
    let cells: Vec<&CountCell> = objects.iter().map(|name| cell_of(catalog, name)).collect::<Option<_>>()?;
    let is_replaced = |cell: &&CountCell| has_further_labels(cell) && do_subtotals_suffice(cell, matchers, projection);
    if !cells.iter().all(is_replaced) || !are_blocks_disjoint(catalog, objects) {
        return None;
    }
    cells.iter().map(|cell| &cell.partition).find(|partition| partition.count > 1)
}

impl CountPartitions {
    /// Returns `None` if the objects are not divided, and subtotals are of no use. Blocks.
    pub fn find(
        rows: &TenantRows,
        RowSnapshot { catalog, objects, .. }: &RowSnapshot,
        matchers: &[Matcher],
        need: SeriesNeed,
        projection: &SeriesProjection,
    ) -> Result<Option<CountPartitions>, QueryError> {
        let mut finest = find_finest_partition(catalog, objects);
        let mut blocks_per_round = OBJECTS_PER_ROUND;
        if finest.is_none() && need == SeriesNeed::Sums {
            finest = find_subtotalled_partition(catalog, objects, matchers, projection);
            blocks_per_round = OBJECTS_OF_ONE_PARTITION;
        }
        let Some(finest) = finest.cloned() else { return Ok(None) };

        // Other objects are read for each partition, but usually have none of these series.
        let is_count = |name: &String| partition_of(catalog, name).is_some();
        let others = Vec::from_iter(objects.iter().filter(|name| !is_count(name)).cloned());
        let matched = find_matched_objects(&rows.backends, &rows.tenant, &others, matchers, &rows.budget)?;
        let mut objects = objects.to_vec();
        objects.retain(|name| is_count(name) || matched.iter().any(|object| object.name == *name));
        Ok(Some(CountPartitions {
            rows: rows.clone(),
            matchers: matchers.to_vec(),
            catalog: catalog.clone(),
            objects,
            finest,
            need,
            blocks_per_round,
        }))
    }

    pub fn count(&self) -> usize {
        self.finest.count as usize
    }

    /// Returns between one and `ways` runs, which open their objects when they reach them.
    pub fn into_runs(
        self,
        ways: usize,
        range: TimeRange,
        projection: &SeriesProjection,
    ) -> Result<Vec<SeriesIter<'static>>, QueryError> {
        let indexes = Vec::from_iter(0..self.finest.count);
        if self.need == SeriesNeed::Sorted {
            return Ok(vec![Box::new(SeriesMerge::new(self.read(&indexes, range, projection)?))]);
        }

        let rounds = if self.need == SeriesNeed::Sums && are_blocks_disjoint(&self.catalog, &self.objects) {
            Vec::from_iter(self.objects.chunks(self.blocks_per_round).map(|names| ReadRound::Blocks(names.to_vec())))
        } else {
            let per_round = (OBJECTS_PER_ROUND / self.objects.len().div_ceil(self.count())).max(1);
            Vec::from_iter(indexes.chunks(per_round).map(|own| ReadRound::Partitions(own.to_vec())))
        };

        let all = Arc::new(self);
        let mut runs: Vec<SeriesIter<'static>> = Vec::new();
        for own in rounds.chunks(rounds.len().div_ceil(ways.max(1))).map(<[ReadRound]>::to_vec) {
            let all = all.clone();
            let projection = projection.clone();
            runs.push(Box::new(own.into_iter().flat_map(move |round| all.read_round(&round, range, &projection))));
        }
        Ok(runs)
    }

    fn read_round(&self, round: &ReadRound, range: TimeRange, projection: &SeriesProjection) -> SeriesIter<'static> {
        let opened = match round {
            ReadRound::Partitions(indexes) => self.read(indexes, range, projection),
            ReadRound::Blocks(names) => {
                map_in_parallel(names, |_| true, |name| self.read_sums(name, range, projection))
            }
        };
        match opened {
            Ok(all) => Box::new(all.into_iter().flatten()),
            Err(error) => Box::new(std::iter::once(Err(error.into()))),
        }
    }

    fn read_sums(
        &self,
        name: &str,
        range: TimeRange,
        projection: &SeriesProjection,
    ) -> Result<SeriesIter<'static>, QueryError> {
        let TenantRows { backends, tenant, budget, runtime, .. } = &self.rows;
        let _within = runtime.enter();
        if cell_of(&self.catalog, name).is_some_and(|cell| do_subtotals_suffice(cell, &self.matchers, projection))
            && let Some(subtotals) = read_subtotals(&self.rows, name, &self.matchers, range)?
        {
            let mut charge = budget.charge();
            charge.add(subtotals.iter().map(SeriesSamples::memory_bytes).sum())?;
            return Ok(Box::new(Arc::new(charge).hold_during(subtotals.into_iter().map(Ok))));
        }
        let object = find_matched_objects(backends, tenant, &[name.to_owned()], &self.matchers, budget)?.pop();
        Ok(Box::new(
            object.map(|object| object.into_series(range, projection, OBJECTS_PER_ROUND)).into_iter().flatten(),
        ))
    }

    fn read(
        &self,
        indexes: &[u32],
        range: TimeRange,
        projection: &SeriesProjection,
    ) -> Result<Vec<SeriesIter<'static>>, QueryError> {
        let mut partitions = Vec::new();
        for objects in map_in_parallel(indexes, |_| true, |index| self.open(*index))? {
            partitions.extend(partition_series(objects, Vec::new(), range, 1, self.rows.backends.splits, projection)?);
        }
        Ok(partitions)
    }

    fn open(&self, index: u32) -> Result<MatchedObjects, QueryError> {
        let TenantRows { backends, tenant, budget, runtime, .. } = &self.rows;
        let _within = runtime.enter();
        let partition = SeriesPartition { index, ..self.finest.clone() };
        let overlaps = |name: &&String| partition_of(&self.catalog, name).is_none_or(|own| own.overlaps(&partition));
        let names = Vec::from_iter(self.objects.iter().filter(overlaps).cloned());

        let mut objects = find_matched_objects(backends, tenant, &names, &self.matchers, budget)?;
        for object in &mut objects {
            if partition_of(&self.catalog, &object.name) != Some(&partition) {
                let kept = object.found.retain_by_label(&partition.label, &|value| partition.contains(value));
                kept.map_err(in_object(&object.name))?;
            }
        }
        Ok(objects)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::counts::{CountDefinition, CountProgress};
    use control::catalog::{CatalogCommand, RowPlace};
    use model::{Signal, TenantId};
    use serde_json::{Value, json};

    fn apply(catalog: &mut Catalog, command: Value) {
        let command = serde_json::from_value(command).expect("a command");
        catalog.apply(&CatalogCommand::Count { tenant: TenantId::anonymous(), command }.encode());
    }

    #[test]
    fn a_block_that_is_set_aside_can_repeat_samples() {
        let names = ["a", "b"].map(String::from);
        let blocks = [0, 1].map(|index| {
            json!({
                "name": names[index], "signal": Signal::Metrics, "tenant": TenantId::anonymous(), "level": 1, "created": 0,
                "place": RowPlace::of_counts(), "rows": 1, "raw_bytes": 1, "bytes": 1, "min": 1, "max": 1, "flushed": [],
                "counts": {
                    "count": "hits", "interval_ms": 1, "first_ms": 1, "last_ms": 1, "metrics": [], "series": 1,
                    "partition": {"label": "project", "count": 2, "index": index},
                },
            })
        });
        let change = json!({
            "name": "hits", "progress": CountProgress::new(CountDefinition::new(1, Vec::new()), 0), "fork_count": 0,
            "is_last": false, "sources": [], "removed": [], "added": blocks, "epoch": 1,
        });

        let mut catalog = Catalog::default();
        apply(&mut catalog, json!("begin_write"));
        apply(&mut catalog, json!({"commit": change}));
        assert!(are_blocks_disjoint(&catalog, &names));
        apply(&mut catalog, json!({"report_damage": {"object": "a", "is_given_up": false}}));
        assert!(!are_blocks_disjoint(&catalog, &names));
    }
}
