//! Reads the body of stored counts. Every function returns `None` for malformed bytes.

use super::{INT_VALUE_TAG, end_code};
use crate::call_counter::CallSpan;
use crate::cells::{CellList, read_stored_cells};
use crate::counts::{CountSet, SpanCounts};
use crate::keys::{
    CHECK_DIMENSION, CallCountKey, CallSide, ConnectionType, CountKey, DimensionValue, GraphNode, LAG_DIMENSION,
    SpanCountKey,
};
use crate::open_ends::{CalleeEnd, CalleeParent, CallerEnd, CallerState, OpenEnds};
use crate::series_collector::{CountedSeries, SlowestSpan};
use crate::weight::ExtraWeight;
use encoding::varint::{take_varint, unzigzag};
use model::TimeRange;
use spans::{RowLevel, SpanId, SpanKind, SpanStatus, TraceId};
use std::sync::Arc;

pub fn read_body(body: &[u8]) -> Option<SpanCounts> {
    let mut reader = CountsReader { rest: body, names: Vec::new(), last_start: 0 };
    reader.names = reader.take_list(|reader| std::str::from_utf8(reader.take_bytes()?).ok().map(Arc::from))?;
    let counts = SpanCounts { stored: reader.take_set()?, sampled_out: reader.take_set()? };
    reader.rest.is_empty().then_some(counts)
}

struct CountsReader<'b> {
    rest: &'b [u8],
    names: Vec<Arc<str>>,
    last_start: i64,
}

impl<'b> CountsReader<'b> {
    fn take_set(&mut self) -> Option<CountSet> {
        Some(CountSet {
            times: TimeRange::new(unzigzag(self.take_number()?), unzigzag(self.take_number()?)),
            dimensions: self.take_list(Self::take_name)?,
            spans: self.take_series(Self::take_span_key)?,
            calls: self.take_series(|reader| Some((reader.take_call_key()?, 0)))?,
            ends: OpenEnds { callers: self.take_list(Self::take_caller)?, callees: self.take_list(Self::take_callee)? },
        })
    }

    fn take_number(&mut self) -> Option<u64> {
        take_varint(&mut self.rest).ok()
    }

    fn take_byte(&mut self) -> Option<u8> {
        self.rest.split_off_first().copied()
    }

    fn take_array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.rest.split_off(..N)?.try_into().ok()
    }

    fn take_bytes(&mut self) -> Option<&'b [u8]> {
        let len = self.take_number()? as usize;
        self.rest.split_off(..len)
    }

    /// Each item takes at least a byte, so a wrong length allocates nothing.
    fn take_list<T>(&mut self, take: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.take_number()?).map(|_| take(self)).collect()
    }

    fn take_optional_name(&mut self) -> Option<Option<Arc<str>>> {
        match self.take_number()?.checked_sub(1) {
            Some(position) => self.names.get(position as usize).cloned().map(Some),
            None => Some(None),
        }
    }

    fn take_name(&mut self) -> Option<Arc<str>> {
        self.take_optional_name()?
    }

    fn take_start(&mut self) -> Option<i64> {
        self.last_start = self.last_start.wrapping_add(unzigzag(self.take_number()?));
        Some(self.last_start)
    }

    /// Reads a list of series, and joins the neighbours that differ only in their lag.
    fn take_series<K: CountKey>(
        &mut self,
        take_key: impl Fn(&mut Self) -> Option<(K, u32)>,
    ) -> Option<Vec<CountedSeries<K>>> {
        let mut remaining = 0..self.take_number()?;
        let mut next_key = |reader: &mut Self| remaining.next().map_or(Some(None), |_| take_key(reader).map(Some));
        let mut all = Vec::new();
        let mut cells = Vec::new();
        let mut exemplars = Vec::new();

        let mut next = next_key(self)?;
        while let Some((key, lag)) = next {
            read_stored_cells(self.take_bytes()?, lag, &mut cells)?;
            exemplars.extend(self.take_list(Self::take_exemplar)?);
            next = next_key(self)?;
            if next.as_ref().is_none_or(|(other, _)| *other != key) {
                let cells = CellList::from_cells(std::mem::take(&mut cells), K::KEEPS_DURATIONS);
                all.push(CountedSeries { key, cells, exemplars: std::mem::take(&mut exemplars) });
            }
        }
        Some(all)
    }

    fn take_exemplar(&mut self) -> Option<SlowestSpan> {
        Some(SlowestSpan {
            start: self.take_start()?,
            nanos: self.take_number()?,
            trace_id: TraceId(u128::from_le_bytes(self.take_array()?)),
            span_id: SpanId(u64::from_le_bytes(self.take_array()?)),
        })
    }

    /// Returns a key and a lag.
    fn take_span_key(&mut self) -> Option<(SpanCountKey, u32)> {
        let service = self.take_optional_name()?;
        let name = self.take_name()?;
        let flags = usize::from(self.take_byte()?);
        let mut dimensions = self.take_list(|reader| {
            let level = *[RowLevel::Span, RowLevel::Resource].get(usize::from(reader.take_byte()?))?;
            Some(DimensionValue { level, name: reader.take_name()?, value: reader.take_bytes()?.into() })
        })?;
        let lag = match dimensions.pop_if(|last| &*last.name == LAG_DIMENSION) {
            Some(lag) => take_varint(&mut lag.value.strip_prefix(&[INT_VALUE_TAG])?).ok()?.try_into().ok()?,
            None => 0,
        };
        let is_check = dimensions.pop_if(|last| &*last.name == CHECK_DIMENSION).is_some();

        let kind = *SpanKind::ALL.get(flags >> 3)?;
        let status = *SpanStatus::ALL.get(flags >> 1 & 3)?;
        Some((SpanCountKey { service, name, kind, status, is_root: flags & 1 != 0, dimensions, is_check }, lag))
    }

    fn take_node(&mut self) -> Option<GraphNode> {
        Some(GraphNode { name: self.take_name()?, namespace: self.take_optional_name()? })
    }

    fn take_call_key(&mut self) -> Option<CallCountKey> {
        let client = self.take_node()?;
        let server = self.take_node()?;
        let flags = usize::from(self.take_byte()?);
        let connection = *ConnectionType::ALL.get(flags >> 2)?;
        let side = if flags & 1 == 0 { CallSide::Client } else { CallSide::Server };
        Some(CallCountKey { client, server, connection, is_failed: flags & 2 != 0, side })
    }

    /// Returns the span and its [`end_code`].
    fn take_end(&mut self) -> Option<(CallSpan, u8)> {
        let flags = self.take_byte()?;
        let span = CallSpan {
            node: self.take_node()?,
            extra_weight: ExtraWeight(self.take_number()?),
            start: self.take_start()?,
            nanos: self.take_number()?,
            hash: u64::from_le_bytes(self.take_array()?),
            is_failed: flags & 2 != 0,
            is_messaging: flags & 1 != 0,
        };
        Some((span, flags >> 2))
    }

    fn take_caller(&mut self) -> Option<CallerEnd> {
        let (span, code) = self.take_end()?;
        let state = match (code, self.take_optional_name()?) {
            (end_code::PAIRED, None) => CallerState::Paired,
            (end_code::UNKNOWN_PEER, None) => CallerState::UnknownPeer,
            (end_code::DATABASE, Some(peer)) => CallerState::Database(peer),
            (end_code::VIRTUAL_NODE, Some(peer)) => CallerState::VirtualNode(peer),
            _ => return None,
        };
        Some(CallerEnd { span, state })
    }

    fn take_callee(&mut self) -> Option<CalleeEnd> {
        let (span, code) = self.take_end()?;
        let parent = match code {
            end_code::ROOT => CalleeParent::Root,
            end_code::NO_CALLER => CalleeParent::NoCaller,
            end_code::MISSING => CalleeParent::Missing(u64::from_le_bytes(self.take_array()?)),
            _ => return None,
        };
        Some(CalleeEnd { span, parent })
    }
}
