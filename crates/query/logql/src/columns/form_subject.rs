//! Lets a regular expression run on all lines of a form at once.

use super::forms::{FormSlot, TextForm};
use crate::capture_regex::{ByteClass, ByteRun, Decided, MatchStart, MatchSubject, Undecided};
use crate::search_profile::SearchNeedle;
use log_columns::ByteSet;
use std::ops::Range;

impl TextForm {
    fn slot_at(&self, at: usize) -> Option<&FormSlot> {
        self.slots_in(&(at..at.saturating_add(1))).first()
    }

    /// Whether a literal may begin at a byte, or within the value that it stands for.
    fn may_begin_in(&self, at: usize, literal: &SearchNeedle) -> bool {
        let mut filled =
            self.symbols(at..self.text.len()).filter(|(.., slot)| slot.is_none_or(|slot| !slot.shape.can_be_empty()));
        let end = filled.nth(literal.bytes().len() - 1).map_or(self.text.len(), |(last, ..)| last + 1);
        self.first_possible_end(literal, at..end).is_some()
    }
}

impl FormSlot {
    fn has_only(&self, set: ByteSet) -> bool {
        !self.shape.bytes.intersects(set.complement())
    }

    /// Whether each value begins and ends with a byte that is not in a set.
    fn interrupts(&self, set: ByteSet) -> bool {
        !self.shape.can_be_empty() && !self.shape.bytes.intersects(set)
    }
}

impl MatchSubject for TextForm {
    fn text(&self) -> &str {
        &self.text
    }

    fn earliest_start(&self, literal: &SearchNeedle, foreign: Option<&ByteClass>) -> Option<usize> {
        let before = self.symbols(0..self.first_possible_end(literal, 0..self.text.len())?);
        let barriers = before
            .filter(|(_, byte, slot)| slot.is_none() && foreign.is_some_and(|foreign| foreign.set.contains(*byte)));
        Some(barriers.last().map_or(0, |(at, ..)| at + 1))
    }

    fn has_byte(&self, at: usize, set: ByteSet) -> Decided<bool> {
        match self.slot_at(at) {
            None => self.text.has_byte(at, set),
            Some(slot) if slot.interrupts(set) => Ok(false),
            Some(slot) => slot.require(slot.interrupts(set.complement())).map(|()| true),
        }
    }

    fn has_literal(&self, at: usize, literal: &SearchNeedle) -> Decided<bool> {
        let Some(slot) = self.slots_in(&(at..at + literal.bytes().len())).first() else {
            return self.text.has_literal(at, literal);
        };
        let may_match =
            literal.bytes().starts_with(&self.text.as_bytes()[at..slot.at]) && self.may_begin_in(at, literal);
        slot.require(!may_match).map(|()| false)
    }

    fn run_end(&self, start: usize, run: &ByteRun) -> Decided<usize> {
        let set = run.class.set;
        let limit = start.saturating_add(run.max).min(self.text.len());
        for (at, byte, slot) in self.symbols(start..limit) {
            match slot {
                None if !set.contains(byte) => return Ok(at),
                None => run.is_certain(&[byte]).then_some(()).ok_or(Undecided::ANYWAY)?,
                Some(slot) if slot.interrupts(set) => return Ok(at),
                Some(slot) => {
                    let is_member =
                        slot.has_only(set) && (run.is_exact || !slot.shape.bytes.intersects(ByteSet::NON_ASCII));
                    let length_matters = run.counts_characters() || slot.shape.can_be_empty() && at - start < run.min;
                    slot.require(is_member && !length_matters)?;
                }
            }
        }
        Ok(limit)
    }

    fn find_start(&self, mut range: Range<usize>, start: &MatchStart, is_backward: bool) -> Decided<Option<usize>> {
        while let Some(at) = if is_backward { range.next_back() } else { range.next() } {
            match self.slot_at(at) {
                Some(slot) if slot.shape.bytes.intersects(start.class.set) => {
                    slot.require(start.literal.as_ref().is_some_and(|literal| !self.may_begin_in(at, literal)))?;
                }
                None if start.class.set.contains(self.text.as_bytes()[at]) => return Ok(Some(at)),
                _ => {}
            }
        }
        Ok(None)
    }
}
