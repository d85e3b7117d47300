//! Learns which words of an application's errors vary while a summary is built, so that further variants take no room.
//!
//! Lines that were counted before stay apart. They show to a report which words are variable.

use super::stream_totals::find_role;
use crate::long_tail::MIN_TAIL_PATTERNS;
use crate::variants::{MIN_WORD_VARIANTS, generalize_titles, is_variant_of};
use line_reading::{LinePattern, WILDCARD};
use std::collections::BTreeMap;

/// Each new error is compared with all of them.
const MAX_GENERAL_TITLES: usize = 128;
/// After the first search for variants, the next one waits for at least this many errors.
const MIN_SEARCHED_ERRORS: usize = 100;

#[derive(Default)]
pub(super) struct ErrorVariants {
    /// The errors that are no known variants.
    unmerged: Vec<LinePattern>,
    /// Their number after the last search, if there was one.
    left_by_search: Option<usize>,
    /// Each has the length of its title up to the first wildcard.
    general: Vec<(LinePattern, usize)>,
}

impl ErrorVariants {
    pub fn find_general_title(&self, pattern: &LinePattern) -> Option<&str> {
        let (general, _) = self.general.iter().rev().find(|(general, fixed_bytes)| {
            general.kind == pattern.kind
                && pattern.title.starts_with(&general.title[..*fixed_bytes])
                && is_variant_of(&pattern.title, &general.title)
        })?;
        Some(&general.title)
    }

    /// Adds a new error. Searches again when their number has doubled, so that each costs a constant time.
    pub fn add(&mut self, pattern: &LinePattern) {
        if self.general.len() >= MAX_GENERAL_TITLES {
            return;
        }
        self.unmerged.push(pattern.clone());
        let next_search = self.left_by_search.map_or(MIN_TAIL_PATTERNS, |left| MIN_SEARCHED_ERRORS.max(2 * left));
        if self.unmerged.len() >= next_search {
            self.search_variants();
            self.left_by_search = Some(self.unmerged.len());
        }
    }

    fn search_variants(&mut self) {
        let mut all = std::mem::take(&mut self.unmerged);
        all.sort_unstable();
        let titles = generalize_titles(&Vec::from_iter(&all));

        let mut groups: BTreeMap<LinePattern, Vec<LinePattern>> = BTreeMap::new();
        for (pattern, title) in all.into_iter().zip(titles) {
            match title.filter(|title| *title != pattern.title) {
                Some(title) => {
                    let endpoint = String::new();
                    let general = LinePattern { title, endpoint, has_level: false, preceded_by: None, ..pattern };
                    groups.entry(general).or_default().push(pattern);
                }
                None => self.unmerged.push(pattern),
            }
        }

        for (general, variants) in groups {
            let is_worth_room = variants.len() >= MIN_WORD_VARIANTS && self.general.len() < MAX_GENERAL_TITLES;
            if is_worth_room && find_role(&general) == find_role(&variants[0]) {
                let fixed_bytes = general.title.find(WILDCARD).unwrap_or(0);
                self.general.push((general, fixed_bytes));
            } else {
                self.unmerged.extend(variants);
            }
        }
    }
}
