//! Remembers the patterns of the stored templates of one row group, for each level.

use crate::pattern_miner::PatternMiner;
use hashbrown::HashMap;
use model::Labels;

pub(super) struct GroupTemplates {
    /// The numbering of the row group.
    pub group: Option<u64>,
    /// The stream whose lines were sampled first.
    pub stream: Labels,
    pub slots: Vec<TemplatePatterns>,
    /// Positions in `slots`, by level and template.
    positions: HashMap<String, HashMap<u32, usize>>,
}

/// The patterns of the sampled lines of one level and template. Its lines are counted for them in turn.
#[derive(Default)]
pub(super) struct TemplatePatterns {
    pub patterns: Vec<Option<usize>>,
    /// Number of lines counted so far.
    lines: usize,
}

impl GroupTemplates {
    pub fn new(group: Option<u64>, stream: Labels) -> GroupTemplates {
        GroupTemplates { group, stream, slots: Vec::new(), positions: HashMap::new() }
    }

    /// Returns a position in `slots`.
    pub fn find_or_add(&mut self, level: &str, template: u32) -> usize {
        *self.positions.entry_ref(level).or_default().entry(template).or_insert_with(|| {
            self.slots.push(TemplatePatterns::default());
            self.slots.len() - 1
        })
    }
}

impl TemplatePatterns {
    /// Most templates have one pattern, which then needs no turns.
    pub fn merge_equal_patterns(&mut self) {
        if self.patterns.iter().all(|pattern| *pattern == self.patterns[0]) {
            self.patterns.truncate(1);
        }
    }

    /// Distributes the lines of one step over the patterns.
    pub fn count_lines(&mut self, lines: usize, time: i64, miner: &mut PatternMiner) {
        let ways = self.patterns.len();
        for turn in 0..lines.min(ways) {
            if let Some(pattern) = self.patterns[(self.lines + turn) % ways] {
                miner.count(pattern, time, (lines - turn).div_ceil(ways) as u64);
            }
        }
        self.lines += lines;
    }
}
