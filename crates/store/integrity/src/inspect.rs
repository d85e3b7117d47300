//! Lists the contents of an object and the bytes that they take.

use crate::error::IntegrityError;
use block::{ContainerMeta, ObjectSource, PartEntry, PartSections, SegmentReader};
use model::{TenantId, TimeRange};
use serde::Serialize;
use signals::{PartContents, RegisteredSignal, SignalRegistry};
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

/// The contents of a segment or block.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ObjectInspection {
    pub name: String,
    pub bytes: u64,
    pub signal: &'static str,
    pub origin: ObjectOrigin,
    /// Unix milliseconds. For a block, the creation time of its newest segment.
    pub created: i64,
    pub rows: u64,
    /// The size of the rows before encoding: bytes of lines and metadata, or 16 per sample.
    pub raw_bytes: u64,
    /// Ordered by tenant.
    pub parts: Vec<PartInspection>,
}

/// The source of an object's rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ObjectOrigin {
    /// Log entries of a shard with `after < index <= through`, written by the leader of `term`.
    Segment { shard: String, after: u64, through: u64, term: u64 },
    /// Merged objects, written under the compaction lease of `epoch`. `flushed` has the last log index of each shard.
    Block { level: u8, epoch: u64, flushed: Vec<(u32, u64)> },
}

/// The rows of one tenant in an object.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PartInspection {
    pub tenant: TenantId,
    pub rows: u64,
    pub raw_bytes: u64,
    pub bytes: u64,
    /// The first and last time, in the signal's unit. None without rows.
    pub times: Option<(i64, i64)>,
    /// The number of streams or series.
    pub series: u64,
    /// Sizes by kind of content, largest first.
    pub contents: Vec<ContentSize>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ContentSize {
    pub what: String,
    pub bytes: u64,
}

/// Reads an object's directory, and the index of each tenant's rows. Blocks on I/O.
///
/// # Errors
/// The object cannot be read, has an unknown format, or is damaged in the parts that were read.
pub fn inspect_object(
    object: impl ObjectSource + 'static,
    signals: &SignalRegistry,
) -> Result<ObjectInspection, IntegrityError> {
    let name = object.name().to_owned();
    let bytes = object.size().map_err(block::BlockError::from)?;
    let segment = SegmentReader::open(object)?;
    let directory = segment.directory();
    let signal = signals.get(directory.meta.signal()).map_err(IntegrityError::UnknownSignal)?;
    let created = directory.meta.created();
    let mut parts = Vec::with_capacity(directory.parts.len());
    for entry in &directory.parts {
        if let Some(sections) = segment.tenant_sections(&entry.tenant) {
            parts.push(inspect_part(&**signal, entry, sections)?);
        }
    }
    Ok(ObjectInspection {
        name,
        bytes,
        signal: directory.meta.signal().name(),
        origin: ObjectOrigin::from_meta(&directory.meta),
        created,
        rows: directory.parts.iter().map(|part| part.rows).sum(),
        raw_bytes: directory.parts.iter().map(|part| part.raw_bytes).sum(),
        parts,
    })
}

fn inspect_part(
    signal: &dyn RegisteredSignal,
    entry: &PartEntry,
    sections: Arc<dyn PartSections>,
) -> Result<PartInspection, IntegrityError> {
    let tenant = entry.tenant.clone();
    let failed = |source| IntegrityError::Part { signal: signal.profile().signal, tenant: tenant.clone(), source };
    let PartContents { series, sizes } = signal.describe(sections).map_err(failed)?;
    let TimeRange { min, max } = entry.times;
    Ok(PartInspection {
        tenant,
        rows: entry.rows,
        raw_bytes: entry.raw_bytes,
        bytes: entry.sections.iter().map(|section| section.len).sum(),
        times: (min <= max).then_some((min, max)),
        series,
        contents: sum_by_name(sizes),
    })
}

/// Adds up the sizes with the same name. Ordered from largest to smallest.
fn sum_by_name(sizes: Vec<(String, u64)>) -> Vec<ContentSize> {
    let mut by_name: HashMap<String, u64> = HashMap::new();
    for (what, bytes) in sizes {
        *by_name.entry(what).or_default() += bytes;
    }
    let mut contents: Vec<ContentSize> = by_name.into_iter().map(|(what, bytes)| ContentSize { what, bytes }).collect();
    contents.retain(|content| content.bytes > 0);
    contents.sort_by(|a, b| b.bytes.cmp(&a.bytes).then_with(|| a.what.cmp(&b.what)));
    contents
}

impl ObjectOrigin {
    pub fn from_meta(meta: &ContainerMeta) -> ObjectOrigin {
        match meta {
            ContainerMeta::Segment(meta) => ObjectOrigin::Segment {
                shard: meta.shard.to_string(),
                after: meta.after,
                through: meta.through,
                term: meta.term,
            },
            ContainerMeta::Block(meta) => {
                ObjectOrigin::Block { level: meta.level, epoch: meta.epoch, flushed: meta.flushed.clone() }
            }
        }
    }
}

impl fmt::Display for ObjectOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ObjectOrigin::Segment { shard, after, through, term } => {
                write!(f, "a segment of shard {shard}, log entries {}..={through}, term {term}", after + 1)
            }
            ObjectOrigin::Block { level, epoch, flushed } => {
                let of: Vec<String> =
                    flushed.iter().map(|(shard, through)| format!("shard {shard} up to entry {through}")).collect();
                write!(f, "a block of level {level}, epoch {epoch}, of {}", of.join(", "))
            }
        }
    }
}
