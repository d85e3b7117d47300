//! Orders spans as trees. The result depends only on the spans, not on how they were divided or ordered before.
//!
//! Clocks differ, so parents are found by their ids alone. Nothing here recurses, since a trace can be a chain of a
//! million spans.

use super::SpanRun;
use super::copying::SourceRow;
use crate::fields::{NumberField, SpanKind};
use crate::table::{ColumnResult, SpanColumns, SpanTree, TraceFragment};
use crate::writer::OtlpWriter;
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
    fn key(&self) -> [i64; 4] {
        [self.id, self.kind, self.start, self.duration]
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

pub(super) fn order_spans(sources: &[Arc<dyn SpanColumns>], mut runs: Vec<SpanRun>) -> ColumnResult<OrderedSpans> {
    let columns: Vec<_> = sources.iter().map(|source| NodeColumns::read(&**source)).collect::<ColumnResult<_>>()?;
    let nodes_of = |run: &SpanRun| {
        let source = run.source;
        let columns = &columns[source as usize];
        run.rows.clone().map(move |row| columns.node(SourceRow { source, row }))
    };
    runs.retain(|run| !run.rows.is_empty());
    runs.sort_unstable_by_key(|run| run.trace_id);
    let mut traces: Vec<&[SpanRun]> = runs.chunk_by(|a, b| a.trace_id == b.trace_id).collect();
    traces.sort_by_cached_key(|runs| runs.iter().flat_map(nodes_of).map(|node| node.start).min());

    let mut ordered = OrderedSpans::default();
    let mut writers: Vec<Option<OtlpWriter<'_>>> = sources.iter().map(|_| None).collect();
    let mut nodes = Vec::new();
    let mut forest = SpanForest::default();
    for runs in traces {
        nodes.clear();
        nodes.extend(runs.iter().flat_map(nodes_of));
        nodes.sort_unstable_by_key(SpanNode::key);
        if nodes.windows(2).any(|pair| pair[0].key() == pair[1].key()) {
            nodes = drop_equal_spans(&nodes, sources, &mut writers)?;
        }
        let first_row = ordered.spans.len() as u32;
        let rooted_rows = forest.append_trees(&nodes, &mut ordered);
        let rows = first_row..ordered.spans.len() as u32;
        ordered.fragments.push(TraceFragment { id: runs[0].trace_id, rows, rooted_rows, times: times_of(&nodes) });
    }
    Ok(ordered)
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
    by_start: Vec<u32>,
    is_placed: Vec<bool>,
    /// Spans to place, with the rows of their parents.
    stack: Vec<(u32, u32)>,
}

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

    fn link(&mut self, nodes: &[SpanNode]) {
        self.parents.clear();
        self.parents.extend(nodes.iter().map(|node| find_parent(nodes, node)));
        self.by_start.clear();
        self.by_start.extend(0..nodes.len() as u32);
        self.by_start.sort_unstable_by_key(|node| (nodes[*node as usize].start, *node));
        for links in [&mut self.last_children, &mut self.previous_siblings] {
            links.clear();
            links.resize(nodes.len(), NONE);
        }
        self.is_placed.clear();
        self.is_placed.resize(nodes.len(), false);
        for &node in &self.by_start {
            if let Some(last_child) = self.last_children.get_mut(self.parents[node as usize] as usize) {
                self.previous_siblings[node as usize] = std::mem::replace(last_child, node);
            }
        }
    }

    /// Appends the trees of the remaining spans that `is_top` accepts with their parent's position.
    fn place_each(&mut self, nodes: &[SpanNode], ordered: &mut OrderedSpans, is_top: impl Fn(&SpanNode, u32) -> bool) {
        for position in 0..nodes.len() {
            let top = self.by_start[position];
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

fn find_parent(nodes: &[SpanNode], node: &SpanNode) -> u32 {
    // Returns the first span with this id, and with at least this kind.
    let first_from = |id: i64, kind: i64| {
        let position = nodes.partition_point(|other| (other.id, other.kind) < (id, kind));
        nodes.get(position).filter(|found| found.id == id).map(|found| (position as u32, found.kind))
    };
    let with_kind = |id, kind: SpanKind| first_from(id, kind as i64).filter(|(_, found)| *found == kind as i64);
    let shared_client = (node.kind == SpanKind::Server as i64).then(|| with_kind(node.id, SpanKind::Client)).flatten();
    let named = || with_kind(node.parent_id, SpanKind::Server).or_else(|| first_from(node.parent_id, i64::MIN));
    let parent = shared_client.or_else(|| (node.parent_id != 0).then(named).flatten());
    parent.map_or(NONE, |(position, _)| position)
}
