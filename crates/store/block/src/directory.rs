//! The directory at the end of an object: its origin, its tenants, and the locations of their sections.

use bytes::{Buf, BufMut};
use model::{ShardId, Signal, TenantId, TimeRange};

/// The origin of an object's rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ContainerMeta {
    /// Flushed from the log of a shard.
    Segment(SegmentMeta),
    /// Merged from segments or other blocks by the compactor.
    Block(BlockMeta),
}

impl ContainerMeta {
    pub fn signal(&self) -> Signal {
        match self {
            ContainerMeta::Segment(meta) => meta.shard.signal,
            ContainerMeta::Block(meta) => meta.signal,
        }
    }

    /// The `created` time of the segment or block.
    pub fn created(&self) -> i64 {
        match self {
            ContainerMeta::Segment(meta) => meta.created,
            ContainerMeta::Block(meta) => meta.created,
        }
    }
}

/// The origin of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentMeta {
    pub shard: ShardId,
    /// 0, because it was written by a flush.
    pub level: u8,
    /// The log entries with `after < index <= through`.
    pub after: u64,
    pub through: u64,
    /// The term of the leader that wrote it.
    pub term: u64,
    /// Unix milliseconds.
    pub created: i64,
}

/// The origin of a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockMeta {
    pub signal: Signal,
    /// One more than the highest level of its inputs; at least 1.
    pub level: u8,
    /// The epoch of the lease under which it was written.
    pub epoch: u64,
    /// The creation time of its newest segment in Unix milliseconds.
    pub created: i64,
    /// The place of that segment among all rows of the signal: the catalog version that added it, the log index after
    /// which it begins, and its shard.
    pub order: u64,
    pub after: u64,
    pub shard: u32,
    /// The shards of its segments, ascending, with the last log index of each.
    pub flushed: Vec<(u32, u64)>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct ContainerDirectory {
    pub meta: ContainerMeta,
    /// Ordered by tenant. A block has one part.
    pub parts: Vec<PartEntry>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct PartEntry {
    pub tenant: TenantId,
    pub rows: u64,
    pub raw_bytes: u64,
    pub times: TimeRange,
    pub sections: Vec<SectionEntry>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SectionEntry {
    pub kind: u8,
    pub offset: u64,
    pub len: u64,
}

impl ContainerDirectory {
    pub fn part(&self, tenant: &TenantId) -> Option<&PartEntry> {
        let at = self.parts.binary_search_by(|part| part.tenant.cmp(tenant)).ok()?;
        self.parts.get(at)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(64 + 96 * self.parts.len());
        match &self.meta {
            ContainerMeta::Segment(meta) => meta.encode(&mut out),
            ContainerMeta::Block(meta) => meta.encode(&mut out),
        }
        out.put_u32_le(self.parts.len() as u32);
        for part in &self.parts {
            let tenant = part.tenant.as_str().as_bytes();
            out.put_u8(tenant.len() as u8); // at most 150
            out.put_slice(tenant);
            out.put_u64_le(part.rows);
            out.put_u64_le(part.raw_bytes);
            out.put_i64_le(part.times.min);
            out.put_i64_le(part.times.max);
            out.put_u8(part.sections.len() as u8);
            for section in &part.sections {
                out.put_u8(section.kind);
                out.put_u64_le(section.offset);
                out.put_u64_le(section.len);
            }
        }
        out
    }

    /// Returns None if the bytes are malformed.
    pub(crate) fn decode(mut data: &[u8]) -> Option<ContainerDirectory> {
        let data = &mut data;
        let signal = Signal::from_code(data.try_get_u8().ok()?)?;
        let meta = match data.try_get_u8().ok()? {
            0 => ContainerMeta::Segment(SegmentMeta::decode(signal, data)?),
            level => ContainerMeta::Block(BlockMeta::decode(signal, level, data)?),
        };
        let count = data.try_get_u32_le().ok()? as usize;
        let mut parts = Vec::with_capacity(count.min(data.len()));
        for _ in 0..count {
            parts.push(PartEntry::decode(data)?);
        }
        (data.is_empty()).then_some(ContainerDirectory { meta, parts })
    }
}

impl SegmentMeta {
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_u8(self.shard.signal.code());
        out.put_u8(self.level);
        out.put_u32_le(self.shard.index);
        out.put_u64_le(self.after);
        out.put_u64_le(self.through);
        out.put_u64_le(self.term);
        out.put_i64_le(self.created);
    }

    fn decode(signal: Signal, data: &mut &[u8]) -> Option<SegmentMeta> {
        let shard = ShardId::new(signal, data.try_get_u32_le().ok()?);
        let after = data.try_get_u64_le().ok()?;
        let through = data.try_get_u64_le().ok()?;
        let term = data.try_get_u64_le().ok()?;
        let created = data.try_get_i64_le().ok()?;
        Some(SegmentMeta { shard, level: 0, after, through, term, created })
    }
}

impl BlockMeta {
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_u8(self.signal.code());
        out.put_u8(self.level);
        out.put_u64_le(self.epoch);
        out.put_i64_le(self.created);
        out.put_u64_le(self.order);
        out.put_u64_le(self.after);
        out.put_u32_le(self.shard);
        out.put_u32_le(self.flushed.len() as u32);
        for (shard, through) in &self.flushed {
            out.put_u32_le(*shard);
            out.put_u64_le(*through);
        }
    }

    fn decode(signal: Signal, level: u8, data: &mut &[u8]) -> Option<BlockMeta> {
        let epoch = data.try_get_u64_le().ok()?;
        let created = data.try_get_i64_le().ok()?;
        let order = data.try_get_u64_le().ok()?;
        let after = data.try_get_u64_le().ok()?;
        let shard = data.try_get_u32_le().ok()?;
        let shards = data.try_get_u32_le().ok()?;
        let flushed = (0..shards).map(|_| Some((data.try_get_u32_le().ok()?, data.try_get_u64_le().ok()?)));
        let flushed = flushed.collect::<Option<Vec<_>>>()?;
        Some(BlockMeta { signal, level, epoch, created, order, after, shard, flushed })
    }
}

impl PartEntry {
    fn decode(data: &mut &[u8]) -> Option<PartEntry> {
        let len = usize::from(data.try_get_u8().ok()?);
        let tenant = TenantId::new(std::str::from_utf8(data.get(..len)?).ok()?).ok()?;
        data.advance(len);
        let rows = data.try_get_u64_le().ok()?;
        let raw_bytes = data.try_get_u64_le().ok()?;
        let times = TimeRange::new(data.try_get_i64_le().ok()?, data.try_get_i64_le().ok()?);
        let mut sections = Vec::new();
        for _ in 0..data.try_get_u8().ok()? {
            let kind = data.try_get_u8().ok()?;
            let offset = data.try_get_u64_le().ok()?;
            let len = data.try_get_u64_le().ok()?;
            offset.checked_add(len)?;
            sections.push(SectionEntry { kind, offset, len });
        }
        Some(PartEntry { tenant, rows, raw_bytes, times, sections })
    }
}
