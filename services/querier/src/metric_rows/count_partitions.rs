//! Reads the blocks of a large exact count one partition after the other.
//!
//! Partitions have no series in common. Merging them would hold millions of series, and look for each in all blocks.

use crate::error::{QueryError, in_object};
use crate::metric_rows::object_series::{MatchedObjects, find_matched_objects};
use crate::metric_rows::series_partitions::partition_series;
use crate::object_cache::object_alias::stored_name;
use crate::read_control::parallel_reads::map_in_parallel;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use control::catalog::counts::SeriesPartition;
use eval::source::SeriesIter;
use metrics::{SeriesMerge, SeriesProjection};
use model::{Matcher, TimeRange};
use std::sync::Arc;

/// A thread opens further partitions at once, up to this many objects.
const OBJECTS_PER_ROUND: usize = 8;

/// The objects of a selection, divided by the hash of a label.
pub struct CountPartitions {
    rows: TenantRows,
    matchers: Vec<Matcher>,
    catalog: Arc<Catalog>,
    /// Oldest first.
    objects: Vec<String>,
    /// One of the smallest partitions among them.
    finest: SeriesPartition,
    /// Whether series must come in the order of their labels. All partitions are then open at once.
    keeps_order: bool,
}

fn partition_of<'c>(catalog: &'c Catalog, name: &str) -> Option<&'c SeriesPartition> {
    Some(&catalog.block(stored_name(name))?.counts.as_ref()?.partition)
}

/// Returns one of the smallest partitions, if the objects have several of them.
pub fn find_finest_partition<'c>(catalog: &'c Catalog, objects: &[String]) -> Option<&'c SeriesPartition> {
    let mut all = objects.iter().filter_map(|name| partition_of(catalog, name));
    let finest = all.clone().max_by_key(|partition| partition.count)?;
    all.any(|other| !other.overlaps(finest)).then_some(finest)
}

impl CountPartitions {
    /// Returns `None` if the objects are not divided. Blocks.
    pub fn find(
        rows: &TenantRows,
        RowSnapshot { catalog, objects, .. }: &RowSnapshot,
        matchers: &[Matcher],
        keeps_order: bool,
    ) -> Result<Option<CountPartitions>, QueryError> {
        let Some(finest) = find_finest_partition(catalog, objects).cloned() else { return Ok(None) };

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
            keeps_order,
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
        if self.keeps_order {
            return Ok(vec![Box::new(SeriesMerge::new(self.read(&indexes, range, projection)?))]);
        }

        let per_round = (OBJECTS_PER_ROUND / self.objects.len().div_ceil(self.count())).max(1);
        let all = Arc::new(self);

        let mut runs: Vec<SeriesIter<'static>> = Vec::new();
        for own in indexes.chunks(indexes.len().div_ceil(ways.max(1))) {
            let rounds = Vec::from_iter(own.chunks(per_round).map(<[u32]>::to_vec));
            let all = all.clone();
            let projection = projection.clone();
            let partitions = rounds.into_iter().flat_map(move |round| match all.read(&round, range, &projection) {
                Ok(partitions) => partitions,
                Err(error) => vec![Box::new(std::iter::once(Err(error.into()))) as SeriesIter<'static>],
            });
            runs.push(Box::new(partitions.flatten()));
        }
        Ok(runs)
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
