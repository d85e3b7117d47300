//! A querier's request to a head, and the replies that all signals share.

use bytes::Bytes;
use model::{Labels, Matcher, PackedLabels, TenantId, TimeRange};
use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use transport::v1;

/// A querier's request to a head.
#[derive(Clone)]
pub struct ShardQuery {
    pub tenant: TenantId,
    pub kind: v1::SelectKind,
    pub matchers: Vec<Matcher>,
    pub range: TimeRange,
    pub contains: Vec<String>,
    /// Return only this many of the oldest or newest lines. None: all of them.
    pub limit: Option<usize>,
    /// Take the newest lines, or only the newest sample of each series.
    pub newest: bool,
    /// For tails: return lines of log entries after this one.
    pub after_index: u64,
    /// The encoded pushdown, or the label whose values are requested. An empty label name requests the names of all
    /// labels.
    pub argument: Bytes,
    pub max_bytes: u64,
    /// The reader accepts several replies in one message.
    pub accepts_batches: bool,
    /// Send lines up to this time as they are instead of evaluating them, because objects may contain them too.
    pub stored_until: Option<i64>,
    pub parts: v1::PartUse,
    /// The query does not use the text of lines.
    pub times_only: bool,
}

/// A query of this process whose thread waits for a head, and may as well read it. It is an extension of the request,
/// so it never reaches another process.
#[derive(Clone)]
pub struct LocalReader {
    /// Those of the request, which need not be compiled again.
    pub matchers: Vec<Matcher>,
    /// Whether the query reads the answer to its end in any case.
    pub reads_whole_answer: bool,
    pub is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
}

/// An extension of a response within this process: all its messages exist, so the leader waits for no reader.
#[derive(Clone, Copy)]
pub struct CompleteAnswer;

/// Reserves one more thread if one is idle, until the returned value is dropped.
type ReserveThread = dyn Fn() -> Option<Box<dyn Send>> + Send + Sync;

/// The resources of a running query.
pub struct QueryResources {
    /// Returns true once the reader is gone.
    pub is_cancelled: Arc<dyn Fn() -> bool + Send + Sync>,
    /// Pauses work that has run for this long, while the encoders need the cores.
    pub give_way: Arc<dyn Fn(Duration) + Send + Sync>,
    /// Lends idle threads.
    pub idle_threads: Arc<ReserveThread>,
    /// The account of the request, or of this part of it if the querier is another process.
    pub memory: Arc<model::QueryMemory>,
}

pub type HeadReply = v1::select_reply::Reply;

/// Takes a reply and its size in bytes. Returns false if no more are wanted.
pub type EmitReply<'a> = &'a mut dyn FnMut(HeadReply, usize) -> bool;

/// The most values that are remembered to avoid duplicates, and the values per message.
const MAX_KNOWN_VALUES: usize = 1 << 16;
const VALUES_PER_MESSAGE: usize = 1 << 10;

/// Emits the distinct values of a label, at least once each. Values beyond `MAX_KNOWN_VALUES` may be repeated.
pub struct ValueEmitter<'e> {
    label: Cow<'e, str>,
    emit: EmitReply<'e>,
    emitted: HashSet<Box<str>>,
    pending: Vec<String>,
    bytes: usize,
    is_wanted: bool,
}

impl<'e> ValueEmitter<'e> {
    pub fn new(query: &'e ShardQuery, emit: EmitReply<'e>) -> ValueEmitter<'e> {
        ValueEmitter {
            label: String::from_utf8_lossy(&query.argument),
            emit,
            emitted: HashSet::new(),
            pending: Vec::new(),
            bytes: 0,
            is_wanted: true,
        }
    }

    /// Adds the label's value of one series.
    pub fn add(&mut self, labels: PackedLabels<'_>) {
        match labels.get(&self.label) {
            Some(value) => self.push_value(value),
            None if self.label.is_empty() => labels.iter().for_each(|(name, _)| self.push_value(name)),
            None => {}
        }
    }

    fn push_value(&mut self, value: &str) {
        if !self.is_wanted || self.emitted.contains(value) {
            return;
        }
        if self.emitted.len() < MAX_KNOWN_VALUES {
            self.emitted.insert(value.into());
        }
        self.bytes += value.len() + size_of::<String>();
        self.pending.push(value.to_owned());
        if self.pending.len() == VALUES_PER_MESSAGE {
            self.send();
        }
    }

    pub fn finish(mut self) {
        self.send();
    }

    fn send(&mut self) {
        let values = std::mem::take(&mut self.pending);
        let bytes = std::mem::take(&mut self.bytes);
        self.is_wanted = self.is_wanted && (self.emit)(HeadReply::Values(v1::ValueList { values }), bytes);
    }
}

/// Emits label sets one by one.
pub fn emit_labels(all: Vec<Labels>, emit: EmitReply<'_>) {
    for labels in all {
        if !emit(transport::rows::encode_labels_reply(&labels), labels.packed().len()) {
            return;
        }
    }
}

pub fn emit_tenants(tenants: &[TenantId], emit: EmitReply<'_>) {
    let values: Vec<String> = tenants.iter().map(TenantId::to_string).collect();
    let bytes = values.iter().map(String::len).sum();
    emit(HeadReply::Values(v1::ValueList { values }), bytes);
}
