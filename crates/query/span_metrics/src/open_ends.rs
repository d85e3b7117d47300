//! Spans whose partner in a call may be in another table.
//!
//! The client and the server of a call send their spans separately, so these are often stored apart. Counts therefore
//! keep such spans as open ends, which are paired when counts are joined. An end is closed when a query has seen all
//! counts, or when there are too many. Only then does it count as a call without a partner.

use crate::call_counter::{CallCounter, CallSpan};
use crate::keys::{CallCountKey, ConnectionType, GraphNode};
use crate::series_collector::SeriesCollector;
use crate::weight::WEIGHT_UNITS_PER_SPAN;
use hashbrown::HashMap;
use std::sync::Arc;

/// How many producers, and how many consumers, are kept that have no partner yet.
const MAX_BACKLOG_ENDS: usize = 524_288;
/// How many other callers and callees are kept that probably have a partner elsewhere.
pub const MAX_LIKELY_ENDS: usize = 65_536;
/// How many are kept of the rest: calls of databases, roots, and clients that have a server already.
const MAX_UNLIKELY_ENDS: usize = 512;
/// This many of the oldest ends, and of the newest, are never sampled. The neighbouring parts have their partners.
const EDGE_ENDS: usize = 16_384;

/// A client or a producer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallerEnd {
    pub span: CallSpan,
    pub state: CallerState,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum CallerState {
    /// It can get more partners, as a message can have several consumers.
    Paired,
    UnknownPeer,
    Database(Arc<str>),
    VirtualNode(Arc<str>),
}

/// A server or a consumer without a partner. Its caller is its parent or, as in Zipkin, a client with the same id.
/// A consumer has a further end for each of its links.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CalleeEnd {
    pub span: CallSpan,
    pub parent: CalleeParent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CalleeParent {
    Root,
    NoCaller,
    /// Has the hash of the parent, or of a linked span.
    Missing(u64),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OpenEnds {
    pub callers: Vec<CallerEnd>,
    pub callees: Vec<CalleeEnd>,
}

impl OpenEnds {
    pub fn extend_from(&mut self, other: &OpenEnds) {
        self.callers.extend_from_slice(&other.callers);
        self.callees.extend_from_slice(&other.callees);
    }

    pub fn spans(&self) -> impl Iterator<Item = &CallSpan> {
        self.callers.iter().map(|end| &end.span).chain(self.callees.iter().map(|end| &end.span))
    }

    pub fn count(&self) -> usize {
        self.callers.len() + self.callees.len()
    }

    /// Counts all pairs, and closes the ends beyond the limits.
    pub fn settle(&mut self, calls: &mut SeriesCollector<CallCountKey>) {
        let counter = &mut CallCounter::new(calls);
        self.pair(counter);
        self.reduce(PairingChance::Backlog, MAX_BACKLOG_ENDS, counter);
        self.reduce(PairingChance::Likely, MAX_LIKELY_ENDS, counter);
        self.reduce(PairingChance::Unlikely, MAX_UNLIKELY_ENDS, counter);
    }

    pub fn thin_backlog(&mut self, calls: &mut SeriesCollector<CallCountKey>) {
        self.reduce(PairingChance::Backlog, MAX_LIKELY_ENDS, &mut CallCounter::new(calls));
        self.callers.shrink_to_fit();
        self.callees.shrink_to_fit();
    }

    /// Counts all pairs, and closes the other ends.
    pub fn close_all(mut self, calls: &mut SeriesCollector<CallCountKey>) {
        let counter = &mut CallCounter::new(calls);
        self.pair(counter);
        self.callers.iter_mut().for_each(|end| end.close(counter));
        self.callees.iter_mut().for_each(|end| end.close(counter));
    }

    fn reduce(&mut self, chance: PairingChance, limit: usize, counter: &mut CallCounter<'_>) {
        reduce_ends(&mut self.callers, chance, limit, counter);
        reduce_ends(&mut self.callees, chance, limit, counter);
    }

    fn pair(&mut self, counter: &mut CallCounter<'_>) {
        let OpenEnds { callers, callees } = self;
        if callees.is_empty() {
            return;
        }
        let by_hash: HashMap<u64, usize> = callers.iter().enumerate().map(|(at, end)| (end.span.hash, at)).collect();
        callees.retain(|callee| {
            let find = |hash: u64| by_hash.get(&hash).copied().filter(|at| callers[*at].span.is_near(&callee.span));
            let shared =
                find(callee.span.hash).filter(|at| !callers[*at].span.is_messaging && !callee.span.is_messaging);
            let parent = if let CalleeParent::Missing(hash) = callee.parent { find(hash) } else { None };
            let Some(at) = shared.or(parent) else { return true };
            counter.count_pair(&callers[at].span, &callee.span);
            callers[at].state = CallerState::Paired;
            false
        });
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PairingChance {
    Backlog,
    Likely,
    Unlikely,
}

trait OpenEnd: Ord {
    fn span_mut(&mut self) -> &mut CallSpan;

    /// Is the same for both ends of a call.
    fn caller_hash(&self) -> u64;

    fn chance(&self) -> PairingChance;

    /// Counts the call that it stands for without a partner. Closing it again counts nothing.
    fn close(&mut self, counter: &mut CallCounter<'_>);
}

impl OpenEnd for CallerEnd {
    fn span_mut(&mut self) -> &mut CallSpan {
        &mut self.span
    }

    fn caller_hash(&self) -> u64 {
        self.span.hash
    }

    fn chance(&self) -> PairingChance {
        match self.state {
            CallerState::Paired if self.span.is_messaging => PairingChance::Likely,
            _ if self.span.is_messaging => PairingChance::Backlog,
            CallerState::UnknownPeer | CallerState::VirtualNode(_) => PairingChance::Likely,
            CallerState::Paired | CallerState::Database(_) => PairingChance::Unlikely,
        }
    }

    fn close(&mut self, counter: &mut CallCounter<'_>) {
        let (peer, connection) = match &self.state {
            CallerState::Paired | CallerState::UnknownPeer => return,
            CallerState::Database(name) => (name, ConnectionType::Database),
            CallerState::VirtualNode(name) => (name, ConnectionType::VirtualNode),
        };
        counter.count([&self.span.node, &GraphNode::named(peer.clone())], connection, [&self.span; 2]);
        self.state = CallerState::UnknownPeer;
    }
}

impl OpenEnd for CalleeEnd {
    fn span_mut(&mut self) -> &mut CallSpan {
        &mut self.span
    }

    fn caller_hash(&self) -> u64 {
        if let CalleeParent::Missing(hash) = self.parent { hash } else { self.span.hash }
    }

    fn chance(&self) -> PairingChance {
        match self.parent {
            CalleeParent::Missing(_) if self.span.is_messaging => PairingChance::Backlog,
            CalleeParent::Missing(_) | CalleeParent::NoCaller if !self.span.is_messaging => PairingChance::Likely,
            _ => PairingChance::Unlikely,
        }
    }

    fn close(&mut self, counter: &mut CallCounter<'_>) {
        if self.parent == CalleeParent::Root {
            counter.count_root(&self.span);
            self.parent = CalleeParent::NoCaller;
        }
    }
}

/// Keeps up to `limit` of the ends with one chance: the oldest, the newest, and a sample of the closed ones between them.
fn reduce_ends<E: OpenEnd>(ends: &mut Vec<E>, chance: PairingChance, limit: usize, counter: &mut CallCounter<'_>) {
    if ends.len() <= limit {
        return;
    }
    let positions = ends.iter().enumerate().filter(|(_, end)| end.chance() == chance);
    let mut middle: Vec<usize> = positions.map(|(position, _)| position).collect();
    if middle.len() <= limit {
        return;
    }
    let edge = EDGE_ENDS.min(limit / 2);
    for order in [E::cmp, |a: &E, b: &E| b.cmp(a)] {
        let others = middle.len() - edge;
        middle.select_nth_unstable_by(others, |a, b| order(&ends[*a], &ends[*b]));
        middle.truncate(others);
    }

    let mut stays = vec![true; ends.len()];
    for position in &middle {
        ends[*position].close(counter);
        stays[*position] = false;
    }
    sample_ends(ends, middle, limit - 2 * edge).into_iter().for_each(|position| stays[position] = true);
    let mut stays = stays.into_iter();
    ends.retain(|_| stays.next() == Some(true));
}

/// Returns up to `limit` of some positions. Each round drops half of the lightest ends, and doubles the others' weight.
///
/// The weight selects the bit of the hash that decides. All parts therefore keep the same calls, and a sample can be
/// sampled again.
fn sample_ends<E: OpenEnd>(ends: &mut [E], mut positions: Vec<usize>, limit: usize) -> Vec<usize> {
    let unit = WEIGHT_UNITS_PER_SPAN as u64;
    for bit in 0..unit.leading_zeros() {
        if positions.len() <= limit || limit == 0 {
            break;
        }
        positions.retain(|position| {
            let end = &mut ends[*position];
            let extra_weight = &mut end.span_mut().extra_weight.0;
            if (*extra_weight / unit + 1).ilog2() != bit {
                return true;
            }
            *extra_weight = 2 * *extra_weight + unit;
            end.caller_hash() >> bit & 1 == 0
        });
    }
    positions.truncate(limit);
    positions
}
