//! A head of traces with a part for each request. It lists some of them, and sends the others in its reply.

use super::world::tenant;
use block::{BlockMeta, HeadPart, HeadPartPool, TenantPart};
use bytes::Bytes;
use model::Signal;
use spans::SpanBatch;
use std::sync::{Arc, Mutex, MutexGuard};
use traces::{EncodedRowGroup, TracePartWriter};

pub struct TestSpanHead {
    pool: Arc<HeadPartPool>,
    requests: Mutex<Vec<EncodedRequest>>,
}

struct EncodedRequest {
    index: u64,
    group: EncodedRowGroup,
    listed: Option<Arc<HeadPart>>,
}

fn write_part<'g>(groups: impl IntoIterator<Item = &'g EncodedRowGroup>) -> TenantPart {
    let mut writer = TracePartWriter::new();
    groups.into_iter().for_each(|group| writer.push(group.clone()));
    writer.finish(tenant()).expect("a part")
}

impl TestSpanHead {
    pub fn new(pool: Arc<HeadPartPool>) -> TestSpanHead {
        TestSpanHead { pool, requests: Mutex::default() }
    }

    fn requests(&self) -> MutexGuard<'_, Vec<EncodedRequest>> {
        self.requests.lock().expect("nobody panicked")
    }

    pub fn apply(&self, index: u64, body: &[u8]) {
        let table = SpanBatch::table_of(body).expect("a request");
        let group = traces::encode_row_group(&table).expect("encodes");
        let listed = (!index.is_multiple_of(2)).then(|| self.pool.add(Signal::Traces, index - 1, write_part([&group])));
        self.requests().push(EncodedRequest { index, group, listed });
    }

    pub fn encode_all(&self) -> Vec<TenantPart> {
        let requests = self.requests();
        let mut part = write_part(requests.iter().map(|request| &request.group));
        // Only these parts have counts, so queries count the rows of the others.
        let mut counts = span_metrics::SpanCountsBuilder::new(&[]);
        for request in requests.iter() {
            counts.add_table(&*request.group.spans().expect("decodes")).expect("columns");
        }
        traces::add_span_counts(&mut part, &counts.finish().encode()).expect("compresses");
        Vec::from_iter((part.rows > 0).then_some(part))
    }

    pub fn drop_through(&self, index: u64) {
        self.requests().retain(|request| request.index > index);
    }

    pub fn listed_parts(&self) -> Vec<Arc<HeadPart>> {
        let parts: Vec<_> = self.requests().iter().filter_map(|request| request.listed.clone()).collect();
        self.pool.lease(&parts);
        parts
    }

    pub fn inline_parts(&self) -> Vec<Bytes> {
        let meta = || BlockMeta {
            signal: Signal::Traces,
            level: 1,
            epoch: 0,
            created: 0,
            order: 0,
            after: 0,
            shard: 0,
            flushed: Vec::new(),
        };
        let requests = self.requests();
        let unlisted = requests.iter().filter(|request| request.listed.is_none());
        unlisted.map(|request| block::write_block(meta(), write_part([&request.group])).0).collect()
    }
}
