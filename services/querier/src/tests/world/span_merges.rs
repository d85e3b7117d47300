//! Merges and samples spans as the compactor would.

use super::*;

impl TestWorld {
    /// Sets the time at which the next objects are flushed, in Unix milliseconds.
    pub fn set_clock(&self, now_ms: i64) {
        self.ingesters.lock().now_ms = now_ms;
    }

    pub fn sample_objects(&self, limits: &TenantLimits) {
        self.ingesters.lock().sampling = Some(limits.clone());
        self.rewrite_objects();
        self.ingesters.lock().sampling = None;
    }

    pub(super) fn merge_spans(&self, state: &IngesterState, names: &[String], part_bytes: u64) -> Vec<TenantPart> {
        let IngesterState { catalog, sampling, .. } = state;
        let open =
            |name: &String| SegmentReader::open(self.store.object(name)).expect("opens").tenant_sections(&tenant());
        let all = catalog.segments().map(|segment| &segment.name).chain(catalog.blocks().map(|block| &block.name));
        let neighbours: Vec<_> = all.filter(|name| !names.contains(name)).filter_map(open).collect();
        let request = signals::MergeRequest {
            tenant: &tenant(),
            limits: &sampling.clone().unwrap_or_default(),
            range: TimeRange::ALL,
            deletes: &Vec::from_iter(catalog.deletes().open_requests().map(|(_, request)| request.clone())),
            repeats: &[],
            part_bytes,
            expected_rows: None,
            sampling_neighbours: sampling.is_some().then_some(&neighbours[..]),
        };

        let settings = traces::TraceStoreSettings { group_rows: 100, ..Default::default() };
        let registry = builtin_signals::registry(&Default::default(), &Default::default(), &settings);
        let inputs = names.iter().filter_map(open).collect();
        let merge = registry.get(Signal::Traces).expect("a signal").merge(inputs, &request).expect("begins");
        merge.collect::<Result<_, _>>().expect("merges")
    }
}
