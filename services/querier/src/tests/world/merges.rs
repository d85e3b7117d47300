//! Merges objects as the compactor would.

use super::*;

impl TestWorld {
    pub fn newest_segment(&self) -> String {
        let state = self.ingesters.lock();
        state.catalog.segments().max_by_key(|segment| segment.order).expect("a segment").name.clone()
    }

    /// Records that all other rows of a segment are copies.
    pub fn record_check(&self, name: &str, new_rows: u64) {
        let catalog = &mut self.ingesters.lock().catalog;
        let rows = catalog.segment(name).expect("listed").rows - new_rows;
        let copies = vec![(tenant(), control::catalog::usage::DuplicateUsage { rows, raw_bytes: 0 })];
        self.backends.catalog.expire();
        catalog.apply(&CatalogCommand::RecordCopies { segment: name.to_owned(), copies }.encode());
    }

    /// Merges up to `count` adjacent objects, starting with the one at `first`, if there are at least two.
    pub fn merge_objects(&self, first: usize, count: usize, part_bytes: u64) {
        let mut state = self.ingesters.lock();
        let flushed = |shard: ShardId| state.shards[shard.index as usize].flushed.0;
        let segments = state.catalog.segments().map(|s| (s.place(), s.name.clone(), s.through <= flushed(s.shard)));
        let blocks = state.catalog.blocks().map(|block| (block.place, block.name.clone(), true));
        let mut all: Vec<(RowPlace, String, bool)> = segments.chain(blocks).collect();
        all.sort();
        let first = first % all.len().max(1);
        // Objects with rows that a head still has are not merged. In a cluster, the compactor's minimum age prevents
        // that.
        let len = all.iter().skip(first).take(count).take_while(|(_, _, dropped)| *dropped).count();
        // The new block follows those of its place, so the compactor leaves none of them behind.
        let next_place = all.get(first + len).map(|(place, ..)| *place);
        let run = all.into_iter().skip(first).take(len).take_while(|(place, ..)| Some(*place) != next_place);
        let names: Vec<String> = run.map(|(_, name, _)| name).collect();
        if names.len() >= 2 {
            self.replace_objects(&mut state, names, part_bytes);
        }
    }

    /// Rewrites each object separately.
    pub fn rewrite_objects(&self) {
        let mut state = self.ingesters.lock();
        let segments = state.catalog.segments().map(|segment| segment.name.clone());
        let names: Vec<String> = segments.chain(state.catalog.blocks().map(|block| block.name.clone())).collect();
        names.into_iter().for_each(|name| self.replace_objects(&mut state, vec![name], u64::MAX));
    }

    /// Merges objects like the compactor, without deleted rows.
    pub(super) fn replace_objects(&self, state: &mut IngesterState, names: Vec<String>, part_bytes: u64) {
        let asked: Vec<_> = state.catalog.deletes().open_requests().map(|(_, request)| request.clone()).collect();
        let of_rows = asked.iter().filter(|request| request.signal != Signal::Traces);
        let hidden = HiddenRows::from_requests(of_rows.map(|request| &**request)).expect("reads");
        let inputs = MergeInputs::from_names(&state.catalog, &names).expect("all are there");
        let _within = RUNTIME.enter();
        let open =
            |name: &String| SegmentReader::open(self.store.object(name)).expect("opens").tenant_sections(&tenant());
        let sections = names.iter().filter_map(open);
        let place = inputs.place().expect("a place");
        let flushed = inputs.flushed();
        let parts: Vec<TenantPart> = match self.signal {
            Signal::Logs => {
                let readers: Vec<_> = sections.map(|s| logs::LogPartReader::open(s).expect("opens")).collect();
                let merge = logs::LogMerge::new(tenant(), &readers, TimeRange::ALL, part_bytes, &logs_settings());
                let merge = merge.expect("begins").with_filter(Arc::new(move |page| hidden.remove_hidden(page)));
                merge.collect::<Result<_, _>>().expect("merges")
            }
            Signal::Traces => self.merge_spans(state, &names, part_bytes),
            _ => {
                let readers: Vec<_> =
                    sections.map(|s| Arc::new(metrics::MetricPartReader::open(s).expect("opens"))).collect();
                let range = TimeRange::ALL;
                let merge = metrics::MetricMerge::new(tenant(), &readers, range, part_bytes, &metrics_settings());
                let merge =
                    merge.expect("begins").with_filter(Box::new(move |series, _| hidden.remove_from_series(series)));
                merge.collect::<Result<_, _>>().expect("merges")
            }
        };
        let mut added = Vec::new();
        for part in parts {
            state.blocks += 1;
            let name = ObjectName::block(&tenant(), self.signal, EPOCH, state.blocks).to_string();
            let meta = BlockMeta {
                signal: self.signal,
                level: inputs.level(),
                epoch: EPOCH,
                created: 0,
                order: place.order,
                after: place.after,
                shard: place.shard.index,
                flushed: flushed.iter().map(|(shard, through)| (shard.index, *through)).collect(),
            };
            let rows = part.rows;
            let TimeRange { min, max } = part.times;
            let (data, _) = block::write_block(meta, part);
            added.push(BlockEntry {
                name: name.clone(),
                signal: self.signal,
                tenant: tenant(),
                level: inputs.level(),
                place,
                created: state.now_ms,
                rows,
                raw_bytes: 0,
                bytes: data.len() as u64,
                min,
                max,
                flushed: flushed.clone(),
                without: asked.iter().map(|request| request.version).collect(),
                shortened: Vec::new(),
                imports: Vec::new(),
                arrival: None,
                counts: None,
            });
            self.write_object(&name, data);
        }
        let without = asked.iter().map(|request| (tenant(), request.version)).collect();
        let replace = CatalogCommand::Replace {
            epoch: EPOCH,
            removed: names,
            added,
            without,
            is_repair: false,
            settled: Vec::new(),
        };
        self.backends.catalog.expire();
        let replaced = state.catalog.apply(&replace.encode());
        assert!(matches!(replaced, CatalogReply::Done { .. }), "{replaced:?}");
    }
}
