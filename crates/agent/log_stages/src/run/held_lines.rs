//! Partial lines and multi-line blocks that wait for their rest.

use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use crate::pipeline::StagePipeline;
use crate::stages::{LinePart, OUTPUT_LABEL, PartRole};
use agent_core::context::MAX_LINE_BYTES;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// Beyond these limits of one run, the oldest lines are released as they are.
const MAX_HELD_LINES: usize = 64;
const MAX_HELD_BYTES: usize = 4 * MAX_LINE_BYTES;

/// Oldest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct HeldLines(Vec<HeldLine>);

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct HeldLine {
    /// The index of the stage that holds it. `None` if the configuration has lost that stage since the line was saved;
    /// it then goes through all stages.
    pub stage: Option<usize>,
    stage_name: String,
    /// The first part, with the text of all.
    pub entry: StageEntry,
    pub prefix_bytes: usize,
    parts: usize,
    /// `None` until the input has been idle after the last part.
    #[serde(skip)]
    expiry: Option<Instant>,
}

pub(super) struct JoinOutcome {
    /// A line that is complete, or can take no more. It comes before the new part.
    pub released: Option<Box<HeldLine>>,
    /// If not, the new part goes on as a line of its own.
    pub is_taken: bool,
}

impl HeldLines {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Finds the stages of saved lines, since the configuration may have changed.
    pub fn adapt_to(&mut self, pipeline: &StagePipeline) {
        for held in &mut self.0 {
            let is_same =
                |index: &usize| pipeline.stages.get(*index).is_some_and(|stage| stage.name == held.stage_name);
            held.stage = held.stage.filter(is_same).or_else(|| pipeline.find_stage(&held.stage_name));
        }
    }

    pub fn join(&mut self, stage: usize, pipeline: &StagePipeline, part: LinePart, entry: &StageEntry) -> JoinOutcome {
        let dialect = pipeline.dialect;
        let mut text = entry.line.as_str();
        if pipeline.stages[stage].action.trims_newlines() {
            text = text.trim_end_matches(['\r', '\n']);
        }

        let mut released = None;
        if let Some(index) = self.0.iter().position(|held| held.stage == Some(stage) && held.shares_key(part, entry)) {
            let is_appended = self.0[index].try_append(part, entry, &text[part.prefix_bytes..], dialect);
            if !is_appended || part.role == PartRole::Final {
                released = Some(Box::new(self.0.remove(index)));
            }
            if is_appended {
                return JoinOutcome { released, is_taken: true };
            }
        }

        let is_taken = match part.role {
            PartRole::Partial | PartRole::BlockStart => true,
            PartRole::Final => false,
            // The rest of a block that was too long starts another.
            PartRole::BlockContinuation { .. } => released.is_some(),
        };
        if is_taken {
            // In Alloy, the rest of a block keeps the time and the values of its first line.
            let mut entry = match (&released, part.role) {
                (Some(block), PartRole::BlockContinuation { .. }) if dialect.is_alloy() => block.entry.clone(),
                _ => entry.clone(),
            };
            entry.set_line(text);
            self.0.push(HeldLine {
                stage: Some(stage),
                stage_name: pipeline.stages[stage].name.clone(),
                entry,
                prefix_bytes: part.prefix_bytes,
                parts: 1,
                expiry: None,
            });
        }
        JoinOutcome { released, is_taken }
    }

    /// Takes the oldest line of the earliest stage, which a later stage may still join with its own.
    pub fn take_first(&mut self) -> Option<HeldLine> {
        self.take_first_of(|_| true)
    }

    /// Starts the timers that do not run yet, and takes a line whose timer has expired.
    pub fn take_expired(&mut self, pipeline: &StagePipeline, now: Instant) -> Option<HeldLine> {
        for held in &mut self.0 {
            let wait = held.stage.map_or(Duration::ZERO, |stage| pipeline.stages[stage].action.max_wait());
            held.expiry.get_or_insert(now + wait);
        }
        self.take_first_of(|held| held.expiry.is_some_and(|expiry| expiry <= now))
    }

    pub fn next_expiry(&self) -> Option<Instant> {
        self.0.iter().filter_map(|held| held.expiry).min()
    }

    /// Takes the oldest line if too much is held.
    pub fn take_excess(&mut self) -> Option<HeldLine> {
        let bytes: usize = self.0.iter().map(|held| held.entry.bytes() + held.entry.source.labels.packed().len()).sum();
        (self.0.len() > MAX_HELD_LINES || bytes > MAX_HELD_BYTES).then(|| self.0.remove(0))
    }

    fn take_first_of(&mut self, is_wanted: impl Fn(&HeldLine) -> bool) -> Option<HeldLine> {
        let wanted = self.0.iter().enumerate().filter(|(_, held)| is_wanted(held));
        let (index, _) = wanted.min_by_key(|(_, held)| held.stage)?;
        Some(self.0.remove(index))
    }
}

impl HeldLine {
    /// Whether `entry` continues or ends this line. Lines of different tenants never mix.
    fn shares_key(&self, part: LinePart, entry: &StageEntry) -> bool {
        let own = &self.entry;
        match part.role {
            // The labels of a container may change between two parts, for example with its file.
            PartRole::Partial | PartRole::Final => {
                own.source.tenant == entry.source.tenant && own.label(OUTPUT_LABEL) == entry.label(OUTPUT_LABEL)
            }
            PartRole::BlockStart | PartRole::BlockContinuation { .. } => own.has_same_stream(entry),
        }
    }

    fn try_append(&mut self, part: LinePart, entry: &StageEntry, text: &str, dialect: StageDialect) -> bool {
        let separator = match part.role {
            PartRole::Partial | PartRole::Final => "",
            PartRole::BlockContinuation { max_lines } if max_lines == 0 || self.parts < max_lines => {
                if dialect.is_alloy() && self.entry.line.is_empty() { "" } else { "\n" }
            }
            PartRole::BlockContinuation { .. } | PartRole::BlockStart => return false,
        };
        let added_bytes = separator.len() + text.len();
        if added_bytes > 0 && self.entry.line.len() + added_bytes > MAX_LINE_BYTES {
            return false;
        }

        self.entry.line.extend([separator, text]);
        if dialect.is_alloy() && matches!(part.role, PartRole::Partial | PartRole::Final) {
            self.entry.time = entry.time;
            self.entry.extracted.clone_from(&entry.extracted);
        }
        self.parts = self.parts.saturating_add(1);
        self.expiry = None;
        true
    }
}
