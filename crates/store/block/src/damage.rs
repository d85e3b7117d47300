//! Describes the damage of a part, and reads around it.
//!
//! Readers fail at the first wrong checksum. A signal can then examine the part, which results in a [`PartDamage`]. A
//! reader that is opened on [`PartDamage::apply`] has all other rows.
//!
//! Rows also cannot be read if a decoder refuses bytes whose checksums are right. That is a fault of the program, and
//! [`UnreadableCause`] tells the two apart.

use crate::error::BlockError;
use crate::flipped_bit::{FrameState, find_flipped_bit, flip_bit};
use crate::part::PartSections;
use bytes::{Buf, Bytes};
use model::TimeRange;
use objects::ReadCosts;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

const CHECKSUM_BYTES: u64 = 4;

/// Rows that cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowLoss {
    pub rows: u64,
    pub times: TimeRange,
}

/// Why rows cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnreadableCause {
    /// A checksum is wrong.
    Damaged,
    /// The checksums are right, so another release may read the rows. Their bytes must be kept.
    Undecodable,
}

impl UnreadableCause {
    /// Returns the cause for bytes that a reader has refused.
    pub fn of_refused_bytes(has_right_checksums: bool) -> UnreadableCause {
        if has_right_checksums { UnreadableCause::Undecodable } else { UnreadableCause::Damaged }
    }
}

/// What readers must correct in a part, or leave out. The default is no damage.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PartDamage {
    /// The kind of a section, and a bit in it.
    flipped_bits: Vec<(u8, u64)>,
    /// See [`PartSections::is_unusable`].
    unusable: BTreeSet<(u8, usize)>,
    /// The kind of a section, and a frame in it that could not be corrected.
    broken_frames: Vec<(u8, Range<u64>)>,
    loss: Option<RowLoss>,
    causes: BTreeSet<UnreadableCause>,
    is_wholly_undecodable: bool,
}

/// Where a frame has its CRC-32C.
#[derive(Clone, Copy)]
pub enum FrameChecksum {
    FirstBytes,
    LastBytes,
    /// An index has this value.
    Listed(u32),
}

impl PartDamage {
    /// Describes a part that cannot be opened although the checksums of what that needs are right.
    pub fn wholly_undecodable() -> PartDamage {
        PartDamage {
            causes: [UnreadableCause::Undecodable].into(),
            is_wholly_undecodable: true,
            ..PartDamage::default()
        }
    }

    pub fn is_wholly_undecodable(&self) -> bool {
        self.is_wholly_undecodable
    }

    /// The rows that readers leave out, for any cause.
    pub fn loss(&self) -> Option<RowLoss> {
        self.loss
    }

    pub fn has_cause(&self, cause: UnreadableCause) -> bool {
        self.causes.contains(&cause)
    }

    pub fn add_loss(&mut self, cause: UnreadableCause, rows: u64, times: TimeRange) {
        self.causes.insert(cause);
        let loss = self.loss.get_or_insert(RowLoss { rows: 0, times });
        loss.rows += rows;
        loss.times = loss.times.union(times);
    }

    pub fn mark_unusable(&mut self, kind: u8, number: usize) {
        self.unusable.insert((kind, number));
    }

    /// Makes reads of exactly this frame fail with [`BlockError::BrokenFrame`]. That shows which rows depend on it.
    pub fn mark_broken(&mut self, kind: u8, frame: Range<u64>) {
        self.broken_frames.push((kind, frame));
    }

    /// Makes reads invert a bit of a section.
    pub fn correct_bit(&mut self, kind: u8, bit: u64) {
        self.flipped_bits.push((kind, bit));
    }

    /// Corrects a frame in which one bit has flipped. Returns whether the frame is intact or corrected. Blocks on I/O.
    pub fn correct_frame(
        &mut self,
        sections: &dyn PartSections,
        kind: u8,
        frame: Range<u64>,
        checksum: FrameChecksum,
    ) -> Result<bool, BlockError> {
        let Range { start, end } = frame;
        let read_checksum = |at: u64| sections.read(kind, at..at + CHECKSUM_BYTES).map(|mut bytes| bytes.get_u32_le());
        let (data, checksum_at, value) = match checksum {
            FrameChecksum::Listed(value) => (start..end, None, value),
            _ if end < start + CHECKSUM_BYTES => return Ok(false),
            FrameChecksum::FirstBytes => (start + CHECKSUM_BYTES..end, Some(start), read_checksum(start)?),
            FrameChecksum::LastBytes => {
                let at = end - CHECKSUM_BYTES;
                (start..at, Some(at), read_checksum(at)?)
            }
        };

        match (find_flipped_bit(&sections.read(kind, data.clone())?, value), checksum_at) {
            (FrameState::Intact, _) => {}
            (FrameState::FlippedInData(bit), _) => self.correct_bit(kind, 8 * data.start + bit),
            (FrameState::FlippedInChecksum(bit), Some(at)) => self.correct_bit(kind, 8 * at + bit),
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Like `correct_frame`, for a section that is one frame. A missing section is not intact.
    pub fn correct_section(
        &mut self,
        sections: &dyn PartSections,
        kind: u8,
        checksum: FrameChecksum,
    ) -> Result<bool, BlockError> {
        self.correct_frame(sections, kind, 0..sections.len(kind).unwrap_or(0), checksum)
    }

    /// Returns sections whose flipped bits are corrected. Readers fail at the rest of the damage.
    pub fn apply_corrections(&self, stored: Arc<dyn PartSections>) -> Arc<dyn PartSections> {
        PartDamage { flipped_bits: self.flipped_bits.clone(), ..PartDamage::default() }.apply(stored)
    }

    /// Returns sections whose flipped bits are corrected, and which tell readers what to leave out.
    pub fn apply(&self, stored: Arc<dyn PartSections>) -> Arc<dyn PartSections> {
        Arc::new(SalvagedSections { stored, damage: Arc::new(self.clone()) })
    }
}

struct SalvagedSections {
    stored: Arc<dyn PartSections>,
    damage: Arc<PartDamage>,
}

impl PartSections for SalvagedSections {
    fn read(&self, kind: u8, range: Range<u64>) -> Result<Bytes, BlockError> {
        if self.damage.broken_frames.contains(&(kind, range.clone())) {
            return Err(BlockError::BrokenFrame { kind });
        }
        let mut data = self.stored.read(kind, range.clone())?;
        for (_, bit) in self.damage.flipped_bits.iter().filter(|(own, bit)| *own == kind && range.contains(&(bit / 8)))
        {
            let mut corrected = Vec::from(data);
            flip_bit(&mut corrected, bit - 8 * range.start);
            data = corrected.into();
        }
        Ok(data)
    }

    fn len(&self, kind: u8) -> Option<u64> {
        self.stored.len(kind)
    }

    fn is_unusable(&self, kind: u8, number: usize) -> bool {
        self.damage.unusable.contains(&(kind, number))
    }

    fn read_size(&self) -> u64 {
        self.stored.read_size()
    }

    fn prefetch(&self, kind: u8, range: Range<u64>) {
        self.stored.prefetch(kind, range);
    }

    fn with_costs(self: Arc<Self>, tally: &Arc<ReadCosts>) -> Arc<dyn PartSections> {
        Arc::new(SalvagedSections { stored: self.stored.clone().with_costs(tally), damage: self.damage.clone() })
    }
}
