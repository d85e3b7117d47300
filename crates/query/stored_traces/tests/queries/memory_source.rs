//! Encoded parts in memory, with a count of their reads and a limit of memory.

use block::{BlockError, MemorySections, PartSections};
use bytes::Bytes;
use control::deletes::DeleteRequest;
use delete_filter::HiddenSpans;
use eval::budget::EvalBudget;
use eval::source::SourceError;
use eval::threads::SpareThreads;
use model::{ByteSize, QueryMemory, Reason, TenantId, TimeRange};
use objects::ReadCosts;
use ouro_stored_traces::{TraceBudget, TraceCache, TraceJoinLimits, TracePart, TracePartScope, TraceSource};
use spans::fixture::{PlainSpan, table_of};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use traces::{TracePartReader, TracePartWriter, encode_row_group};

/// The spans of each row group.
pub type PartSpans = Vec<Vec<PlainSpan>>;

pub struct CountingBudget {
    pub account: Arc<QueryMemory>,
    pub is_cancelled: AtomicBool,
    pub reads: AtomicUsize,
    pub is_damaged: AtomicBool,
}

impl TraceBudget for CountingBudget {
    fn check(&self) -> Result<(), SourceError> {
        if self.is_cancelled.load(Relaxed) { Err(SourceError::new(Reason::Timeout, "cancelled")) } else { Ok(()) }
    }

    fn account(&self) -> &Arc<QueryMemory> {
        &self.account
    }
}

struct CountedSections(MemorySections, Arc<CountingBudget>);

impl PartSections for CountedSections {
    fn read(&self, kind: u8, range: Range<u64>) -> Result<Bytes, BlockError> {
        self.1.reads.fetch_add(1, Relaxed);
        let bytes = self.0.read(kind, range)?;
        Ok(if self.1.is_damaged.load(Relaxed) { bytes.iter().map(|byte| !byte).collect() } else { bytes })
    }

    fn len(&self, kind: u8) -> Option<u64> {
        self.0.len(kind)
    }

    fn read_size(&self) -> u64 {
        self.0.read_size()
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn PartSections> {
        self
    }
}

pub struct MemoryTraces {
    readers: Vec<TracePartReader>,
    pub budget: Arc<CountingBudget>,
    pub cache: Arc<TraceCache>,
    pub limits: TraceJoinLimits,
    pub requests: Vec<DeleteRequest>,
    pub retained: TimeRange,
    pub spare_threads: Box<SpareThreads>,
}

impl MemoryTraces {
    pub fn new(parts: &[PartSpans]) -> MemoryTraces {
        let budget = Arc::new(CountingBudget {
            account: QueryMemory::with_limit(ByteSize(u64::MAX)),
            is_cancelled: AtomicBool::new(false),
            reads: AtomicUsize::new(0),
            is_damaged: AtomicBool::new(false),
        });
        let encode = |groups: &PartSpans| {
            let mut writer = TracePartWriter::new();
            for spans in groups.iter().filter(|spans| !spans.is_empty()) {
                writer.push(encode_row_group(&table_of(spans)).expect("encodes"));
            }
            let sections = MemorySections(writer.finish(TenantId::anonymous()).expect("a part").sections);
            TracePartReader::open(Arc::new(CountedSections(sections, budget.clone()))).expect("opens")
        };
        MemoryTraces {
            readers: parts.iter().map(encode).collect(),
            cache: Arc::new(TraceCache::new(ByteSize::mib(16))),
            limits: TraceJoinLimits { open_spans: usize::MAX, copied_spans: usize::MAX },
            requests: Vec::new(),
            retained: TimeRange::ALL,
            spare_threads: Box::new(|| None),
            budget,
        }
    }

    /// Has each span in a part of its own.
    pub fn scattered(spans: &[PlainSpan]) -> MemoryTraces {
        MemoryTraces::new(&Vec::from_iter(spans.iter().map(|span| vec![vec![span.clone()]])))
    }
}

impl TraceSource for MemoryTraces {
    fn parts(&self, range: TimeRange) -> Result<Vec<Arc<TracePart>>, SourceError> {
        let scope = Arc::new(TracePartScope {
            tenant: TenantId::anonymous(),
            cache: self.cache.clone(),
            budget: self.budget(),
            hidden: HiddenSpans::from_requests(&self.requests).expect("valid requests"),
            retained: self.retained,
        });
        let open = |(number, reader): (usize, &TracePartReader)| {
            Arc::new(TracePart::new(Some(&format!("part-{number}")), reader.clone(), scope.clone()))
        };
        Ok(self.readers.iter().enumerate().map(open).filter(|part| part.times().overlaps(range)).collect())
    }

    fn max_trace_duration(&self) -> Duration {
        Duration::from_nanos(1000)
    }

    fn budget(&self) -> Arc<dyn TraceBudget> {
        self.budget.clone()
    }

    fn eval_budget(&self) -> EvalBudget<'_> {
        EvalBudget::with_account(&self.budget.account, &|| false)
    }

    fn spare_threads(&self) -> &SpareThreads {
        &*self.spare_threads
    }

    fn join_limits(&self) -> TraceJoinLimits {
        self.limits
    }
}
