//! Bounds the patterns of an application while its lines are added up. All lines stay counted, with their severity and
//! status.
//!
//! A report merges the variants of a pattern in the end, so most can be merged early. The most frequent ones stay apart.
//! They show to the report which words are variable, so that it also merges the variants of other summaries.

use crate::endpoints::{EndpointTree, site_of};
use crate::summary::{PatternRole, find_role};
use crate::variants::{MIN_ROUTE_VARIANTS, MIN_WORD_VARIANTS, generalize_titles, split_words};
use hashbrown::{HashMap, HashSet};
use line_reading::{LinePattern, LineSeverity, PatternKind};
use std::cmp::Reverse;

/// An application with fewer patterns keeps all of them.
pub const MIN_TAIL_PATTERNS: usize = 500;
/// The errors of an application that keep their titles, after variants are merged.
const MAX_ERROR_TITLES: usize = 5000;
/// The patterns of a severity that an application may have whatever the others log. Its errors get room until their
/// variants are merged.
const GUARANTEED_ERRORS: usize = 2 * MIN_TAIL_PATTERNS;
const GUARANTEED_PATTERNS: usize = 100;
/// The values of a variable word that stay apart. Slowdowns are found by route, so requests keep more.
const KEPT_WORD_VARIANTS: usize = MIN_WORD_VARIANTS + 1;
const KEPT_ROUTE_VARIANTS: usize = 4 * MIN_ROUTE_VARIANTS;

/// What is added up for a pattern.
pub trait PatternSums {
    fn lines(&self) -> u64;
    fn merge(&mut self, other: &Self);
}

/// Sums that depend on the wildcards of their title.
pub trait TitledSums: PatternSums {
    /// Prepares them for a more general title, which may be empty.
    fn generalize(&mut self, pattern: &LinePattern, general: &str);
}

/// The number of patterns of each severity, so that a flood of one cannot hide the others.
#[derive(Clone, Copy, Default)]
pub struct PatternCounts(pub [usize; LineSeverity::ALL.len()]);

impl PatternCounts {
    /// Whether an application with these patterns may add one. Beyond their own room, `all` share `shared_limit`.
    pub fn has_room(&self, severity: LineSeverity, all: &PatternCounts, shared_limit: usize) -> bool {
        let guaranteed = if severity == LineSeverity::Error { GUARANTEED_ERRORS } else { GUARANTEED_PATTERNS };
        self.0[severity as usize] < guaranteed || all.0[severity as usize] < shared_limit
    }
}

/// Shortens the tail whenever the patterns have doubled, so that each costs a constant time.
#[derive(Clone, Default)]
pub struct TailLimit {
    kept_patterns: usize,
}

impl TailLimit {
    pub fn is_reached(&self, patterns: usize) -> bool {
        patterns >= MIN_TAIL_PATTERNS.max(2 * self.kept_patterns)
    }

    /// Merges rare variants. If more than `max_titles` patterns of a severity are left, the rarest lose their titles,
    /// unless they tell of starts or refused hosts. Errors have their own limit.
    pub fn shorten<S: TitledSums>(&mut self, patterns: &mut HashMap<LinePattern, S>, max_titles: usize) {
        shorten_endpoints(patterns);
        merge_rare_variants(patterns);
        if patterns.len() > max_titles.min(MAX_ERROR_TITLES) {
            remove_rare_titles(patterns, max_titles);
        }
        self.kept_patterns = patterns.len();
    }
}

/// Returns a pattern whose lines count in the same totals.
pub fn without_title(pattern: &LinePattern) -> LinePattern {
    match pattern.request_or_check() {
        Some(_) => pattern.overflow(),
        None => LinePattern { title: String::new(), endpoint: String::new(), ..*pattern },
    }
}

fn shorten_endpoints<S: PatternSums>(patterns: &mut HashMap<LinePattern, S>) {
    let mut requests: Vec<_> = patterns.extract_if(|pattern, _| !pattern.endpoint.is_empty()).collect();
    requests.sort_by_cached_key(|(pattern, sums)| (Reverse(sums.lines()), pattern.endpoint.clone()));

    // Only the second pass knows all paths with too many children.
    let mut tree = EndpointTree::default();
    requests.iter_mut().for_each(|(pattern, _)| tree.shorten(pattern));
    for (mut pattern, sums) in requests {
        tree.shorten(&mut pattern);
        add_sums(patterns, pattern, sums);
    }
}

fn merge_rare_variants<S: TitledSums>(patterns: &mut HashMap<LinePattern, S>) {
    let mut all: Vec<_> = patterns.drain().collect();
    all.sort_by(|a, b| a.0.cmp(&b.0));
    let titles = generalize_titles(&all.iter().map(|(pattern, _)| pattern).collect::<Vec<_>>());
    let mut all: Vec<_> = all.into_iter().zip(titles).collect();
    all.sort_by_cached_key(|((_, sums), _)| Reverse(sums.lines()));

    let mut kept: HashMap<LinePattern, KeptVariants> = HashMap::new();
    for ((pattern, mut sums), title) in all {
        let endpoint = if pattern.is_exception() { &pattern.endpoint } else { site_of(&pattern.endpoint) };
        let general = title.map(|title| LinePattern { title, endpoint: endpoint.into(), ..pattern });
        let general = general.filter(|general| {
            general.title != pattern.title
                && !kept
                    .entry(LinePattern { endpoint: String::new(), ..general.clone() })
                    .or_default()
                    .admit(&pattern, general)
                && find_role(general) == find_role(&pattern)
        });
        if let Some(general) = &general {
            sums.generalize(&pattern, &general.title);
        }
        add_sums(patterns, general.unwrap_or(pattern), sums);
    }
}

/// The values of each variable word of a title, by its position.
#[derive(Default)]
struct KeptVariants(HashMap<usize, HashSet<String>>);

impl KeptVariants {
    /// Returns whether the variant has a new value for which there is room.
    fn admit(&mut self, variant: &LinePattern, general: &LinePattern) -> bool {
        let limit = if variant.kind == PatternKind::Request { KEPT_ROUTE_VARIANTS } else { KEPT_WORD_VARIANTS };
        let ends = variant.title.bytes().rev().zip(general.title.bytes().rev());
        let common_start = variant.title.len() - ends.take_while(|(own, other)| own == other).count();

        let mut is_new = false;
        let mut start = 0;
        for (position, (word, masked)) in split_words(&variant.title).zip(split_words(&general.title)).enumerate() {
            if start > common_start {
                break;
            }
            start += word.len();
            if word == masked {
                continue;
            }
            let values = self.0.entry(position).or_default();
            is_new |= values.len() < limit && values.insert(word.to_owned());
        }
        is_new
    }
}

fn remove_rare_titles<S: TitledSums>(patterns: &mut HashMap<LinePattern, S>, max_titles: usize) {
    let removable = patterns.extract_if(|pattern, _| matches!(find_role(pattern), None | Some(PatternRole::Exception)));
    let mut removable: Vec<_> = removable.map(|(pattern, sums)| ((Reverse(sums.lines()), pattern), sums)).collect();
    removable.sort_by(|a, b| a.0.cmp(&b.0));

    let mut ranks = PatternCounts::default();
    for ((_, mut pattern), mut sums) in removable {
        let rank = &mut ranks.0[pattern.severity as usize];
        *rank += 1;
        let limit = if pattern.is_error() { MAX_ERROR_TITLES } else { max_titles };
        if *rank > limit {
            sums.generalize(&pattern, "");
            pattern = if pattern.is_error() { pattern.overflow() } else { without_title(&pattern) };
        }
        add_sums(patterns, pattern, sums);
    }
}

pub fn add_sums<S: PatternSums>(patterns: &mut HashMap<LinePattern, S>, pattern: LinePattern, sums: S) {
    patterns.entry(pattern).and_modify(|known| known.merge(&sums)).or_insert(sums);
}
