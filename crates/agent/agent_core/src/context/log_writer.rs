//! Collects lines and the positions behind them, and turns them into one commit.

use crate::context::route::OutputRoute;
use crate::outbox::{BodyFormat, Outbox, OutboxCommit, OutboxError, OverflowPolicy, RequestBody, RequestEncoding};
use crate::status::StatusBoard;
use model::{Labels, TenantId};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};
use wire::loki::{TRUNCATED_FROM, put_entry, put_stream};

/// Longer lines are truncated, and get the metadata `truncated_from`. This is the default of `limits.max_line_size`.
pub const MAX_LINE_BYTES: usize = 256 << 10;
/// How long a line may wait for others. Each commit costs a sync, and a request for each tenant.
pub const LOG_BATCH_WAIT: Duration = Duration::from_millis(500);
/// The size of a commit before compression, for all destinations together.
const LOG_BATCH_BYTES: usize = 768 << 10;

/// The tenant and the labels of lines. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct LogStream {
    /// `None` for the default tenant.
    pub tenant: Option<TenantId>,
    /// Without internal ones, which begin with `__`.
    pub labels: Labels,
}

/// Each thread or task has its own. It must take the commit when [`is_due`](Self::is_due), at a moment at which its
/// positions are exactly behind the lines that it has pushed.
pub struct LogWriter {
    outbox: Outbox,
    status: StatusBoard,
    routes: Arc<[OutputRoute]>,
    overflow: OverflowPolicy,
    streams: Vec<PendingStream>,
    stream_indexes: HashMap<LogStream, usize>,
    /// The stream of the last line, which the next one usually has too.
    last_index: usize,
    positions: BTreeMap<String, Option<Vec<u8>>>,
    bytes: usize,
    first_change: Option<Instant>,
}

struct PendingStream {
    stream: LogStream,
    entries: Vec<u8>,
    rows: u64,
}

impl LogWriter {
    pub(crate) fn new(
        outbox: Outbox,
        status: StatusBoard,
        routes: Arc<[OutputRoute]>,
        overflow: OverflowPolicy,
    ) -> LogWriter {
        LogWriter {
            outbox,
            status,
            routes,
            overflow,
            streams: Vec::new(),
            stream_indexes: HashMap::new(),
            last_index: 0,
            positions: BTreeMap::new(),
            bytes: 0,
            first_change: None,
        }
    }

    /// Adds a line. `time` is in Unix nanoseconds.
    pub fn push(&mut self, stream: &LogStream, time: i64, line: &str, metadata: &[(&str, &str)]) {
        if line.len() > MAX_LINE_BYTES {
            let length = line.len().to_string();
            let metadata = [metadata, &[(TRUNCATED_FROM, length.as_str())]].concat();
            return self.push(stream, time, &line[..line.floor_char_boundary(MAX_LINE_BYTES)], &metadata);
        }
        let is_last =
            |last: &PendingStream| last.stream.labels.ptr_eq(&stream.labels) && last.stream.tenant == stream.tenant;
        if !self.streams.get(self.last_index).is_some_and(is_last) {
            self.last_index = self.find_stream(stream);
        }
        let PendingStream { entries, rows, .. } = &mut self.streams[self.last_index];
        let bytes_before = entries.len();
        put_entry(entries, time, line, metadata);
        *rows += 1;
        self.bytes += entries.len() - bytes_before;
    }

    /// Counts a line that the operator's stages have dropped.
    pub fn count_filtered_line(&self) {
        self.status.count_filtered_line();
    }

    /// Sets where a source continues after a restart; `None` forgets the key.
    pub fn set_position(&mut self, key: &str, position: Option<Vec<u8>>) {
        self.first_change.get_or_insert_with(Instant::now);
        let size = |position: &Option<Vec<u8>>| key.len() + position.as_ref().map_or(0, Vec::len);
        self.bytes += size(&position);
        self.bytes -= self.positions.insert(key.to_owned(), position).as_ref().map_or(0, size);
    }

    /// Whether the tenant's queues take more lines. If not, a source that can wait must not read on for this tenant.
    pub fn has_room(&self, tenant: Option<&TenantId>) -> bool {
        self.routes.iter().all(|route| self.outbox.has_room(&route.queue(tenant, BodyFormat::LokiPush, self.overflow)))
    }

    /// Whether the commit is large enough. Push at most a further megabyte before taking it.
    pub fn is_full(&self) -> bool {
        self.bytes * self.routes.len() >= LOG_BATCH_BYTES
    }

    /// When the commit must be taken at the latest; `None` while there is nothing to commit.
    pub fn deadline(&self) -> Option<Instant> {
        self.first_change.map(|first| first + LOG_BATCH_WAIT)
    }

    pub fn is_due(&self) -> bool {
        self.is_full() || self.deadline().is_some_and(|deadline| deadline <= Instant::now())
    }

    /// Commits what there is, and returns when it is on disk.
    pub async fn commit(&mut self) -> Result<(), OutboxError> {
        let commit = self.take_commit();
        if commit.is_empty() { Ok(()) } else { self.outbox.commit(commit).await }
    }

    /// Commits what there is, from a thread outside the runtime. May return before it is on disk.
    pub fn commit_blocking(&mut self) -> Result<(), OutboxError> {
        let commit = self.take_commit();
        if commit.is_empty() { Ok(()) } else { self.outbox.submit_blocking(commit) }
    }

    fn find_stream(&mut self, stream: &LogStream) -> usize {
        if let Some(index) = self.stream_indexes.get(stream) {
            return *index;
        }
        self.first_change.get_or_insert_with(Instant::now);
        self.bytes += stream.labels.packed().len();
        self.stream_indexes.insert(stream.clone(), self.streams.len());
        self.streams.push(PendingStream { stream: stream.clone(), entries: Vec::new(), rows: 0 });
        self.streams.len() - 1
    }

    fn take_commit(&mut self) -> OutboxCommit {
        self.streams.sort_by(|a, b| a.stream.tenant.cmp(&b.stream.tenant));
        let tenants = self.streams.chunk_by(|a, b| a.stream.tenant == b.stream.tenant);
        let bodies =
            tenants.flat_map(|streams| self.routes.iter().map(|route| self.build_body(route, streams))).collect();
        self.streams.clear();
        self.stream_indexes.clear();
        self.bytes = 0;
        self.first_change = None;
        OutboxCommit { bodies, positions: std::mem::take(&mut self.positions).into_iter().collect() }
    }

    /// `streams` are of one tenant, and at least one.
    fn build_body(&self, route: &OutputRoute, streams: &[PendingStream]) -> RequestBody {
        let size = |part: &PendingStream| part.entries.len() + 2 * part.stream.labels.packed().len();
        let mut body = Vec::with_capacity(streams.iter().map(size).sum());
        for PendingStream { stream, entries, .. } in streams {
            put_stream(&mut body, &route.stream_text(&stream.labels), entries);
        }
        RequestBody {
            queue: route.queue(streams[0].stream.tenant.as_ref(), BodyFormat::LokiPush, self.overflow),
            encoding: RequestEncoding::SnappyProtobuf,
            rows: streams.iter().map(|part| part.rows).sum(),
            bytes: encoding::snappy::compress(&body),
        }
    }
}
