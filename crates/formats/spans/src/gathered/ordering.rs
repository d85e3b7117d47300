//! Orders spans as trees. The result depends only on the spans, not on how they were divided or ordered before.
//!
//! Clocks differ, so parents are found by their ids alone. Nothing here recurses, since a trace can be a chain of a
//! million spans.

use super::SpanRun;
use super::copying::SourceRow;
use crate::fields::{NumberField, SpanKind};
use crate::ids::TraceId;
use crate::table::{ColumnResult, SpanColumns, SpanTree, TraceFragment};
use crate::writer::OtlpWriter;
use hashbrown::HashMap;
use model::TimeRange;
use std::sync::Arc;

const NONE: u32 = SpanTree::NO_PARENT;

#[derive(Default)]
pub(super) struct OrderedSpans {
    pub spans: Vec<SourceRow>,
    pub parents: Vec<u32>,
    pub fragments: Vec<TraceFragment>,
}

#[derive(Clone, Copy)]
struct SpanNode {
    from: SourceRow,
    id: i64,
    parent_id: i64,
    kind: i64,
    start: i64,
    duration: i64,
}

impl SpanNode {
    /// Spans with different keys are different.
    fn key(&self) -> (i64, i64, i64, i64) {
        (self.start, self.id, self.kind, self.duration)
    }
}

/// The columns of a source that decide the order.
struct NodeColumns<'s> {
    ids: &'s [i64],
    parent_ids: &'s [i64],
    kinds: &'s [i64],
    starts: &'s [i64],
    durations: &'s [i64],
}

impl<'s> NodeColumns<'s> {
    fn read(source: &'s dyn SpanColumns) -> ColumnResult<NodeColumns<'s>> {
        Ok(NodeColumns {
            ids: source.numbers(NumberField::SpanId)?,
            parent_ids: source.numbers(NumberField::ParentId)?,
            kinds: source.numbers(NumberField::Kind)?,
            starts: source.numbers(NumberField::Start)?,
            durations: source.numbers(NumberField::Duration)?,
        })
    }

    fn node(&self, from: SourceRow) -> SpanNode {
        let row = from.row as usize;
        SpanNode {
            from,
            id: self.ids[row],
            parent_id: self.parent_ids[row],
            kind: self.kinds[row],
            start: self.starts[row],
            duration: self.durations[row],
        }
    }
}

pub(super) fn order_spans(sources: &[Arc<dyn SpanColumns>], runs: &[SpanRun]) -> ColumnResult<OrderedSpans> {
    let columns: Vec<_> = sources.iter().map(|source| NodeColumns::read(&**source)).collect::<ColumnResult<_>>()?;
    let (traces, previous_runs) = group_runs(runs, &columns);

    let mut ordered = OrderedSpans::default();
    let mut writers: Vec<Option<OtlpWriter<'_>>> = sources.iter().map(|_| None).collect();
    let mut nodes = Vec::new();
    let mut forest = SpanForest::default();
    for TraceRuns { id, mut last_run, .. } in traces {
        nodes.clear();
        while let Some(&SpanRun { source, ref rows, .. }) = runs.get(last_run as usize) {
            nodes.extend(rows.clone().map(|row| columns[source as usize].node(SourceRow { source, row })));
            last_run = previous_runs[last_run as usize];
        }
        nodes.sort_unstable_by_key(SpanNode::key);
        if nodes.windows(2).any(|pair| pair[0].key() == pair[1].key()) {
            nodes = drop_equal_spans(&nodes, sources, &mut writers)?;
        }

        let first_row = ordered.spans.len() as u32;
        let rooted_rows = forest.append_trees(&nodes, &mut ordered);
        let rows = first_row..ordered.spans.len() as u32;
        ordered.fragments.push(TraceFragment { id, rows, rooted_rows, times: times_of(&nodes) });
    }
    Ok(ordered)
}

struct TraceRuns {
    id: TraceId,
    start: i64,
    last_run: u32,
}

/// Returns the traces in their order, and for each run the previous one of its trace.
fn group_runs(runs: &[SpanRun], columns: &[NodeColumns<'_>]) -> (Vec<TraceRuns>, Vec<u32>) {
    let mut traces = HashMap::new();
    let mut previous_runs = vec![NONE; runs.len()];
    for (position, &SpanRun { source, trace_id: id, ref rows }) in runs.iter().enumerate() {
        let Some(start) = rows.clone().map(|row| columns[source as usize].starts[row as usize]).min() else { continue };
        let trace = traces.entry(id).or_insert(TraceRuns { id, start, last_run: NONE });
        trace.start = trace.start.min(start);
        previous_runs[position] = std::mem::replace(&mut trace.last_run, position as u32);
    }

    let mut traces: Vec<TraceRuns> = traces.into_values().collect();
    traces.sort_unstable_by_key(|trace| (trace.start, trace.id));
    (traces, previous_runs)
}

fn times_of(nodes: &[SpanNode]) -> TimeRange {
    let times = nodes.iter().map(|node| TimeRange::new(node.start, node.start.saturating_add(node.duration.max(0))));
    times.fold(TimeRange::EMPTY, TimeRange::union)
}

/// Compares spans with the same key by their whole content, which reads all columns of their sources.
fn drop_equal_spans<'s>(
    nodes: &[SpanNode],
    sources: &'s [Arc<dyn SpanColumns>],
    writers: &mut [Option<OtlpWriter<'s>>],
) -> ColumnResult<Vec<SpanNode>> {
    let mut distinct = Vec::with_capacity(nodes.len());
    for alike in nodes.chunk_by(|a, b| a.key() == b.key()) {
        if let [only] = alike {
            distinct.push(*only);
            continue;
        }
        let mut hashed = Vec::with_capacity(alike.len());
        for node in alike {
            let source = node.from.source as usize;
            let writer = match &mut writers[source] {
                Some(writer) => writer,
                missing => missing.insert(OtlpWriter::new(&*sources[source])?),
            };
            hashed.push((writer.content_hash(node.from.row), *node));
        }
        hashed.sort_unstable_by_key(|(hash, _)| *hash);
        hashed.dedup_by_key(|(hash, _)| *hash);
        distinct.extend(hashed.into_iter().map(|(_, node)| node));
    }
    Ok(distinct)
}

/// The links between the spans of one trace, by their positions. Its buffers are used for one trace after the other.
#[derive(Default)]
struct SpanForest {
    parents: Vec<u32>,
    /// The child that starts last, and for each child the one before it.
    last_children: Vec<u32>,
    previous_siblings: Vec<u32>,
    by_id: HashMap<i64, SpansWithId>,
    is_placed: Vec<bool>,
    /// Spans to place, with the rows of their parents.
    stack: Vec<(u32, u32)>,
}

/// The possible parents among the spans that share an id.
struct SpansWithId {
    /// For the spans that name this id: the first server, or else the first span of the lowest kind.
    named: u32,
    /// For the servers with this id.
    first_client: u32,
}

/// Clearing a table costs as much as its capacity, so one that a large trace has grown is not kept.
const KEPT_ID_CAPACITY: usize = 256;

impl SpanForest {
    /// Appends the spans, which are sorted by their keys. Returns how many of them are rooted.
    fn append_trees(&mut self, nodes: &[SpanNode], ordered: &mut OrderedSpans) -> u32 {
        self.link(nodes);
        let first_row = ordered.spans.len();
        self.place_each(nodes, ordered, |node, parent| parent == NONE && node.parent_id == 0);
        let rooted_rows = ordered.spans.len() - first_row;
        self.place_each(nodes, ordered, |_, parent| parent == NONE);
        // What is left hangs on loops.
        self.place_each(nodes, ordered, |_, _| true);
        rooted_rows as u32
    }

    fn find_parents(&mut self, nodes: &[SpanNode]) {
        self.by_id.clear();
        self.by_id.shrink_to(KEPT_ID_CAPACITY);
        self.by_id.reserve(nodes.len());
        let rank = |node: &SpanNode| (node.kind != SpanKind::Server as i64, node.kind);
        for (position, node) in (0u32..).zip(nodes) {
            let first_client = if node.kind == SpanKind::Client as i64 { position } else { NONE };
            let share_id = |known: &mut SpansWithId| {
                known.first_client = known.first_client.min(first_client);
                if rank(node) < rank(&nodes[known.named as usize]) {
                    known.named = position;
                }
            };
            self.by_id.entry(node.id).and_modify(share_id).or_insert(SpansWithId { named: position, first_client });
        }

        let has_shared_ids = self.by_id.len() < nodes.len();
        self.parents.clear();
        self.parents.extend(nodes.iter().map(|node| {
            let may_have_client = has_shared_ids && node.kind == SpanKind::Server as i64;
            let client = if may_have_client { self.by_id[&node.id].first_client } else { NONE };
            match self.by_id.get(&node.parent_id) {
                Some(parent) if client == NONE && node.parent_id != 0 => parent.named,
                _ => client,
            }
        }));
    }

    fn link(&mut self, nodes: &[SpanNode]) {
        self.find_parents(nodes);
        for links in [&mut self.last_children, &mut self.previous_siblings] {
            links.clear();
            links.resize(nodes.len(), NONE);
        }
        self.is_placed.clear();
        self.is_placed.resize(nodes.len(), false);
        for node in 0..nodes.len() as u32 {
            if let Some(last_child) = self.last_children.get_mut(self.parents[node as usize] as usize) {
                self.previous_siblings[node as usize] = std::mem::replace(last_child, node);
            }
        }
    }

    /// Appends the trees of the remaining spans that `is_top` accepts with their parent's position.
    fn place_each(&mut self, nodes: &[SpanNode], ordered: &mut OrderedSpans, is_top: impl Fn(&SpanNode, u32) -> bool) {
        for top in 0..nodes.len() as u32 {
            if !self.is_placed[top as usize] && is_top(&nodes[top as usize], self.parents[top as usize]) {
                self.place_tree(top, nodes, ordered);
            }
        }
    }

    fn place_tree(&mut self, top: u32, nodes: &[SpanNode], ordered: &mut OrderedSpans) {
        self.stack.push((top, NONE));
        while let Some((node, parent_row)) = self.stack.pop() {
            if std::mem::replace(&mut self.is_placed[node as usize], true) {
                continue;
            }
            let row = ordered.spans.len() as u32;
            ordered.spans.push(nodes[node as usize].from);
            ordered.parents.push(parent_row);
            let mut child = self.last_children[node as usize];
            while child != NONE {
                self.stack.push((child, row));
                child = self.previous_siblings[child as usize];
            }
        }
    }
}
