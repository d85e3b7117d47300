//! Searches that end when their query is cancelled.
//!
//! A search can take time in the product of the automaton's size and the text's length: minutes for one line. The
//! library cannot interrupt it. Where that product is large, its lazy DFA therefore tries first, and gives up if it
//! keeps filling its cache. A simulation of the NFA does the rest, and checks for cancellation as it goes.

use crate::lock;
use regex_automata::hybrid::{dfa, regex};
use regex_automata::nfa::thompson::{self, NFA, State};
use regex_automata::util::captures::Captures;
use regex_automata::util::primitives::{NonMaxUsize, StateID};
use regex_automata::{Anchored, Input, PatternID, meta};
use std::fmt;
use std::sync::{Arc, Mutex, OnceLock};

/// A search that is not interrupted visits at most this many states, which takes about a quarter of a second.
const MAX_PLAIN_STEPS: u64 = 1 << 25;
/// The lazy DFA cannot be interrupted either, and takes some tens of milliseconds to fill its cache. The
/// library's own searches allow as many.
const MAX_CACHE_CLEARS: usize = 3;
const BYTES_PER_CHECK: usize = 16;

/// The position at which a group starts or ends.
type GroupSlot = Option<NonMaxUsize>;

/// Tells whether a query is cancelled. Once it is, it must stay so.
#[derive(Clone)]
pub struct SearchCancellation(pub Arc<dyn Fn() -> bool + Send + Sync>);

#[derive(Debug)]
pub(super) struct InterruptibleSearch {
    /// In the syntax of `regex_syntax`.
    pattern: Arc<str>,
    max_plain_text_bytes: usize,
    /// Few expressions ever need them.
    automata: OnceLock<Option<Box<SearchAutomata>>>,
}

#[derive(Debug)]
pub(super) struct SearchAutomata {
    lazy_dfa: regex::Regex,
    idle_caches: Mutex<Vec<regex::Cache>>,
}

impl SearchCancellation {
    pub(super) fn as_test(&self) -> &dyn Fn() -> bool {
        &*self.0
    }
}

impl fmt::Debug for SearchCancellation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SearchCancellation")
    }
}

impl InterruptibleSearch {
    pub fn new(pattern: &str, steps_per_byte: u64) -> InterruptibleSearch {
        let max_plain_text_bytes = (MAX_PLAIN_STEPS / steps_per_byte.max(1)) as usize;
        InterruptibleSearch { pattern: pattern.into(), max_plain_text_bytes, automata: OnceLock::new() }
    }

    pub fn with_own_state(&self) -> InterruptibleSearch {
        InterruptibleSearch { pattern: self.pattern.clone(), automata: OnceLock::new(), ..*self }
    }

    #[inline]
    pub fn is_needed(&self, text_bytes: usize) -> bool {
        text_bytes > self.max_plain_text_bytes
    }

    /// `plain` has the limits with which the same pattern was compiled before.
    pub fn automata(&self, plain: &meta::Config) -> Option<&SearchAutomata> {
        self.automata.get_or_init(|| SearchAutomata::build(&self.pattern, plain).map(Box::new)).as_deref()
    }
}

impl SearchAutomata {
    fn build(pattern: &str, plain: &meta::Config) -> Option<SearchAutomata> {
        let config = dfa::Config::new()
            .cache_capacity(plain.get_hybrid_cache_capacity())
            .skip_cache_capacity_check(true)
            .minimum_cache_clear_count(Some(MAX_CACHE_CLEARS));
        // The builder of a DFA would leave out the groups, which the simulation needs.
        let nfa_config = thompson::Config::new().which_captures(plain.get_which_captures());
        let nfa = thompson::Compiler::new().configure(nfa_config).build(pattern).ok()?;
        let forward = dfa::Builder::new().configure(config.clone()).build_from_nfa(nfa).ok()?;
        let backward = dfa::Builder::new()
            .configure(config.match_kind(regex_automata::MatchKind::All))
            .thompson(thompson::Config::new().reverse(true))
            .build(pattern)
            .ok()?;
        let lazy_dfa = regex::Builder::new().build_from_dfas(forward, backward);
        Some(SearchAutomata { lazy_dfa, idle_caches: Mutex::default() })
    }

    /// Finds what the library would, or nothing if it is cancelled.
    pub fn search(&self, input: &Input<'_>, groups: &mut Captures, is_cancelled: &dyn Fn() -> bool) {
        groups.set_pattern(None);
        if is_cancelled() {
            return;
        }
        let idle_cache = lock(&self.idle_caches).pop();
        let mut cache = idle_cache.unwrap_or_else(|| self.lazy_dfa.create_cache());
        let outcome = self.lazy_dfa.try_search(&mut cache, input);
        // The count of clears would last, and make the next search give up earlier.
        let (forward, backward) = cache.as_parts();
        if forward.clear_count() + backward.clear_count() > 0 {
            cache.reset(&self.lazy_dfa);
        }
        lock(&self.idle_caches).push(cache);

        let is_match = match (outcome, groups.slots_mut()) {
            (Ok(None), _) => false,
            (Ok(Some(found)), [start, end]) => {
                *start = NonMaxUsize::new(found.start());
                *end = NonMaxUsize::new(found.end());
                true
            }
            (Ok(Some(found)), slots) => {
                self.simulate(&input.clone().span(found.span()).anchored(Anchored::Yes), slots, is_cancelled)
            }
            (Err(_), slots) => self.simulate(input, slots, is_cancelled),
        };
        groups.set_pattern(is_match.then_some(PatternID::ZERO));
    }

    /// Follows all paths through the NFA at once, as in Pike's algorithm. Sets `slots` if there is a match.
    pub(super) fn simulate(&self, input: &Input<'_>, slots: &mut [GroupSlot], is_cancelled: &dyn Fn() -> bool) -> bool {
        let nfa = self.lazy_dfa.forward().get_nfa();
        let text = input.haystack();
        let mut simulation = NfaSimulation::new(nfa, text);
        let mut own_slots = vec![None; slots.len()];
        let mut current = NfaPaths::default();
        let mut is_match = false;

        for at in input.start()..=input.end() {
            if at.is_multiple_of(BYTES_PER_CHECK) && is_cancelled() {
                return false;
            }
            let may_start = !is_match && (at == input.start() || !input.get_anchored().is_anchored());
            if may_start && input.is_char_boundary(at) {
                own_slots.fill(None);
                simulation.enter(nfa.start_anchored(), at, &mut own_slots);
            }
            if !may_start && simulation.next.states.is_empty() {
                break;
            }

            current.states.clear();
            current.slots.clear();
            std::mem::swap(&mut current, &mut simulation.next);
            for (state, path_slots) in current.states.iter().zip(current.slots.chunks(slots.len())) {
                if let State::Match { .. } = nfa.state(*state) {
                    slots.copy_from_slice(path_slots);
                    if input.get_earliest() {
                        return true;
                    }
                    // Only the paths before this one can give a match that is preferred.
                    is_match = true;
                    break;
                }
                if let Some(next) = read_byte(nfa.state(*state), &text[..input.end()], at) {
                    own_slots.copy_from_slice(path_slots);
                    simulation.enter(next, at + 1, &mut own_slots);
                }
            }
        }
        is_match
    }
}

fn read_byte(state: &State, text: &[u8], at: usize) -> Option<StateID> {
    match state {
        State::ByteRange { trans } => trans.matches(text, at).then_some(trans.next),
        State::Sparse(transitions) => transitions.matches(text, at),
        State::Dense(transitions) => transitions.matches(text, at),
        _ => None,
    }
}

/// The paths that have reached one position, the preferred ones first.
#[derive(Default)]
struct NfaPaths {
    states: Vec<StateID>,
    /// The same number for each of `states`.
    slots: Vec<GroupSlot>,
}

struct NfaSimulation<'s> {
    nfa: &'s NFA,
    text: &'s [u8],
    next: NfaPaths,
    /// For each state, the last position at which a path has reached it.
    reached_at: Vec<Option<NonMaxUsize>>,
    pending: Vec<PendingStep>,
}

enum PendingStep {
    Enter(StateID),
    /// Undoes the change of a slot, for the paths that do not pass its group.
    Restore(usize, GroupSlot),
}

impl<'s> NfaSimulation<'s> {
    fn new(nfa: &'s NFA, text: &'s [u8]) -> NfaSimulation<'s> {
        let reached_at = vec![None; nfa.states().len()];
        NfaSimulation { nfa, text, next: NfaPaths::default(), reached_at, pending: Vec::new() }
    }

    /// Adds the paths from a state to all those that read the byte `at` or complete a match.
    fn enter(&mut self, first: StateID, at: usize, slots: &mut [GroupSlot]) {
        let position = NonMaxUsize::new(at);
        self.pending.push(PendingStep::Enter(first));
        while let Some(step) = self.pending.pop() {
            let state = match step {
                PendingStep::Enter(state) => state,
                PendingStep::Restore(slot, before) => {
                    slots[slot] = before;
                    continue;
                }
            };
            if self.reached_at[state] == position {
                continue;
            }
            self.reached_at[state] = position;

            match self.nfa.state(state) {
                State::Look { look, next } => {
                    if self.nfa.look_matcher().matches(*look, self.text, at) {
                        self.pending.push(PendingStep::Enter(*next));
                    }
                }
                State::Union { alternates } => {
                    self.pending.extend(alternates.iter().rev().copied().map(PendingStep::Enter));
                }
                State::BinaryUnion { alt1, alt2 } => self.pending.extend([*alt2, *alt1].map(PendingStep::Enter)),
                State::Capture { next, slot, .. } => {
                    if let Some(own) = slots.get_mut(slot.as_usize()) {
                        self.pending.push(PendingStep::Restore(slot.as_usize(), *own));
                        *own = position;
                    }
                    self.pending.push(PendingStep::Enter(*next));
                }
                State::Fail => {}
                State::ByteRange { .. } | State::Sparse(_) | State::Dense(_) | State::Match { .. } => {
                    self.next.states.push(state);
                    self.next.slots.extend_from_slice(slots);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{GoRegex, RegexReplacement};
    use proptest::prelude::*;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    /// Returns a copy that takes this path for all texts but the empty one.
    fn always_interruptible(regex: &GoRegex) -> GoRegex {
        let search = InterruptibleSearch::new(&regex.engines.interruptible.pattern, u64::MAX);
        let never = SearchCancellation(Arc::new(|| false));
        GoRegex::from_engines(regex.engines.plain.clone(), search).with_cancellation(Some(never))
    }

    fn expressions() -> impl Strategy<Value = String> {
        let atoms =
            vec![".", r"\w", "[^a]", "[aé]", "(?i:k)", "a", "ab", "", " ", "é", "^", "$", r"\b", r"\B", "(?m:$)"];
        let counts = || prop::sample::select(vec!["", "", "", "*", "+", "?", "*?", "+?", "??", "{2}", "{1,2}"]);
        let counted = (prop::sample::select(atoms), counts()).prop_map(|(atom, count)| format!("(?:{atom}){count}"));
        counted.prop_recursive(3, 12, 3, move |inner| {
            (prop::collection::vec(inner, 1..4), prop::sample::select(vec!["", "", "|"]), counts())
                .prop_map(|(parts, joint, count)| format!("({}){count}", parts.join(joint)))
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn results_are_those_of_the_library(pattern in expressions(), texts in prop::collection::vec("(a|a|ab| |K|é|\n){0,8}", 8)) {
            let plain = GoRegex::new(&pattern).expect("valid");
            let own = always_interruptible(&plain);
            let library = &plain.engines.plain;
            let automata = own.engines.interruptible.automata(library.get_config()).expect("it compiles again");
            for text in &texts {
                prop_assert_eq!(own.is_match(text), library.is_match(text), "{:?}", text);
                let replace = |regex: &GoRegex| regex.replace_all(text, RegexReplacement::Template("<$0,$1,$2>"), usize::MAX);
                prop_assert_eq!(replace(&own), replace(&plain), "{:?}", text);
                prop_assert!(own.match_ranges(text).eq(library.find_iter(text).map(|found| found.range())), "{:?}", text);

                let mut expected = library.create_captures();
                library.captures(text, &mut expected);
                let mut slots = vec![None; expected.slots().len()];
                prop_assert_eq!(automata.simulate(&Input::new(text), &mut slots, &|| false), expected.is_match());
                prop_assert!(!expected.is_match() || slots == expected.slots(), "{:?}", text);
            }
        }
    }

    #[test]
    fn a_search_that_has_filled_the_cache_does_not_slow_the_next() {
        let checks = Arc::new(AtomicUsize::new(0));
        let counter = checks.clone();
        let cancellation = SearchCancellation(Arc::new(move || counter.fetch_add(1, Relaxed) > 100));
        let regex = GoRegex::new("a{1000}a{1000}b").expect("valid").with_cancellation(Some(cancellation));
        let text = "a".repeat(100_000) + "b";

        let searches = MAX_CACHE_CLEARS + 2;
        assert!((0..searches).all(|_| regex.is_match(&text)));
        // The simulation would check every few bytes.
        assert_eq!(checks.load(Relaxed), searches);
    }

    #[test]
    fn costly_searches_end_when_they_are_cancelled() {
        let text: String =
            (0..64u32 << 10).map(|at| ['a', 'b'][xxhash_rust::xxh3::xxh3_64(&at.to_le_bytes()) as usize % 2]).collect();
        let check = |pattern: &str, search: &dyn Fn(&GoRegex) -> bool| {
            let checks = AtomicUsize::new(0);
            let cancellation = SearchCancellation(Arc::new(move || checks.fetch_add(1, Relaxed) >= 10));
            assert!(!search(&GoRegex::new(pattern).expect("valid").with_cancellation(Some(cancellation))), "{pattern}");
        };
        // Each of these would be true in the end.
        check("a[ab]{900}[ab]{900}[ab]{0,900}$", &|regex| regex.captures(&text).is_some());
        check("^[ab]*a[ab]{900}[ab]{0,100}$", &|regex| regex.is_match(&text));
        check("(?:([ab]*)){100}(.*)", &|regex| regex.captures(&text).is_some());
        check(".*c|.", &|regex| regex.count_matches(&text) == text.len());
    }
}
