//! Compiles expressions up to a total size.

use super::cache::CompileCache;
use super::interruptible::InterruptibleSearch;
use super::{GoRegex, GoRegexError, SearchCancellation, cost, syntax};
use crate::ByteSize;
use crate::matcher_pattern::MatcherPattern;
use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::WhichCaptures;
use regex_syntax::hir::Hir;
use std::collections::HashMap;
use std::sync::Arc;

/// Compiling this much takes less than 100 ms. It holds several lists of 1,000 names, or 400 ordinary expressions.
const REQUEST_LIMIT: ByteSize = ByteSize::mib(8);
/// The first expressions of a budget get all accelerators of the library, and 2 MiB of search state on each thread.
/// Further ones get only [`MIN_SEARCH_STATE_BYTES`] more than their own size.
const MAX_FAST_REGEXES: usize = 4;
const MIN_SEARCH_STATE_BYTES: usize = 32 << 10;

/// The cached values are never searched with, so they do not grow. The flag in a key says whether it is a fast one.
static REGEXES: CompileCache<(String, RegexUse, bool), GoRegex> = CompileCache::new();
static MATCHER_PATTERNS: CompileCache<(String, bool), MatcherPattern> = CompileCache::new();

/// Compiles the expressions of one request or document. An expression that occurs again costs nothing more.
#[derive(Debug)]
pub struct RegexBudget {
    limit: ByteSize,
    /// Whose expressions these are, for the error: "one request".
    holder: &'static str,
    used_bytes: u64,
    /// See [`MAX_FAST_REGEXES`].
    max_fast: usize,
    cancellation: Option<SearchCancellation>,
    regexes: HashMap<(String, RegexUse), GoRegex>,
    matcher_patterns: HashMap<String, Arc<MatcherPattern>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum RegexUse {
    Search,
    /// Matches whole texts, and `.` matches line breaks.
    Anchored,
    /// The same, without groups.
    Matcher,
}

/// An expression whose parsing has been charged.
struct ParsedRegex {
    text: String,
    hir: Hir,
    usage: RegexUse,
    charged_bytes: u64,
}

impl Default for RegexBudget {
    /// The budget of one request.
    fn default() -> RegexBudget {
        RegexBudget::new(REQUEST_LIMIT, "one request")
    }
}

impl RegexBudget {
    /// `holder` completes "the limit for the regular expressions of …".
    pub fn new(limit: ByteSize, holder: &'static str) -> RegexBudget {
        let (regexes, matcher_patterns) = Default::default();
        RegexBudget {
            limit,
            holder,
            used_bytes: 0,
            max_fast: MAX_FAST_REGEXES,
            cancellation: None,
            regexes,
            matcher_patterns,
        }
    }

    /// Gives no expression a large search state. For those that are kept for long, of which there can be many budgets.
    pub fn for_keeping(self) -> RegexBudget {
        RegexBudget { max_fast: 0, ..self }
    }

    /// Applies [`GoRegex::with_cancellation`] to the expressions that it compiles, but not to matchers.
    pub fn with_cancellation(self, cancellation: Option<SearchCancellation>) -> RegexBudget {
        RegexBudget { cancellation, ..self }
    }

    pub fn cancellation(&self) -> Option<&SearchCancellation> {
        self.cancellation.as_ref()
    }

    /// The estimated memory of all expressions so far.
    pub fn used(&self) -> ByteSize {
        ByteSize(self.used_bytes)
    }

    /// Compiles an expression that can match anywhere in a text.
    pub fn compile(&mut self, pattern: &str) -> Result<GoRegex, GoRegexError> {
        self.compile_once(pattern, RegexUse::Search)
    }

    /// Compiles an expression as Prometheus does: it must match a whole text, and `.` matches line breaks.
    pub fn compile_anchored(&mut self, pattern: &str) -> Result<GoRegex, GoRegexError> {
        self.compile_once(pattern, RegexUse::Anchored)
    }

    /// Charges an expression that is compiled later. An error in its syntax is left for then.
    pub fn reserve(&mut self, pattern: &str) -> Result<(), GoRegexError> {
        match self.compile(pattern) {
            Ok(_) | Err(GoRegexError::Syntax(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn compile_matcher(&mut self, pattern: &str) -> Result<Arc<MatcherPattern>, GoRegexError> {
        if let Some(known) = self.matcher_patterns.get(pattern) {
            return Ok(known.clone());
        }
        let key = (pattern.to_owned(), self.is_next_fast());
        let compiled = self.charge_cached(&MATCHER_PATTERNS, key, |budget| {
            let parsed = budget.parse(pattern, RegexUse::Matcher)?;
            match MatcherPattern::simplify(&parsed.hir, pattern.len()) {
                Some(simple) => budget.charge(simple.bytes().saturating_sub(parsed.charged_bytes)).map(|()| simple),
                None => Ok(MatcherPattern::with_automaton(&parsed.hir, budget.build(&parsed)?)),
            }
        })?;
        Ok(self.matcher_patterns.entry(pattern.to_owned()).or_insert(Arc::new(compiled.with_own_state())).clone())
    }

    fn compile_once(&mut self, pattern: &str, usage: RegexUse) -> Result<GoRegex, GoRegexError> {
        let own_key = (pattern.to_owned(), usage);
        if let Some(known) = self.regexes.get(&own_key) {
            return Ok(known.clone());
        }
        let key = (pattern.to_owned(), usage, self.is_next_fast());
        let regex = self.charge_cached(&REGEXES, key, |budget| {
            let parsed = budget.parse(pattern, usage)?;
            budget.build(&parsed)
        })?;
        let regex = regex.with_own_state().with_cancellation(self.cancellation.clone());
        Ok(self.regexes.entry(own_key).or_insert(regex).clone())
    }

    /// Returns a cached value or compiles it. It costs the same either way.
    fn charge_cached<K: Ord, T: Clone>(
        &mut self,
        cache: &CompileCache<K, T>,
        key: K,
        compile: impl FnOnce(&mut RegexBudget) -> Result<T, GoRegexError>,
    ) -> Result<T, GoRegexError> {
        if let Some((value, bytes)) = cache.get(&key) {
            return self.charge(bytes).map(|()| value);
        }
        let before = self.used_bytes;
        self.charge(cost::ENTRY_BYTES)?;
        let value = compile(self)?;
        cache.insert(key, value.clone(), self.used_bytes - before);
        Ok(value)
    }

    fn is_next_fast(&self) -> bool {
        self.regexes.len() + self.matcher_patterns.len() < self.max_fast
    }

    fn parse(&mut self, pattern: &str, usage: RegexUse) -> Result<ParsedRegex, GoRegexError> {
        let translated = syntax::translate(pattern);
        let charged_bytes = cost::parsing_bytes(&translated);
        self.charge(charged_bytes)?;
        let text = match usage {
            RegexUse::Search => translated.pattern,
            RegexUse::Anchored | RegexUse::Matcher => format!("^(?s:{})$", translated.pattern),
        };
        let hir = regex_syntax::parse(&text).map_err(|_| GoRegexError::Syntax(syntax::describe_error(pattern)))?;
        Ok(ParsedRegex { text, hir, usage, charged_bytes })
    }

    fn build(&mut self, parsed: &ParsedRegex) -> Result<GoRegex, GoRegexError> {
        let has_groups = parsed.usage != RegexUse::Matcher;
        let bytes = cost::automaton_bytes(&parsed.hir, has_groups);
        // The syntax trees are dropped, so the automaton takes their place.
        self.charge(bytes.saturating_sub(parsed.charged_bytes))?;
        let mut config = Regex::config().nfa_size_limit(None);
        if !has_groups {
            config = config.which_captures(WhichCaptures::Implicit);
        }
        if !self.is_next_fast() {
            let state_bytes = MIN_SEARCH_STATE_BYTES + bytes as usize;
            config =
                config.hybrid_cache_capacity(state_bytes).onepass(false).backtrack(has_groups).auto_prefilter(false);
        }
        let regex = Regex::builder().configure(config).build_from_hir(&parsed.hir).map_err(|_| self.too_large())?;
        Ok(GoRegex::from_engines(regex, InterruptibleSearch::new(&parsed.text, cost::steps_per_byte(bytes))))
    }

    fn charge(&mut self, bytes: u64) -> Result<(), GoRegexError> {
        self.used_bytes = self.used_bytes.saturating_add(bytes);
        if self.used_bytes <= self.limit.0 { Ok(()) } else { Err(self.too_large()) }
    }

    fn too_large(&self) -> GoRegexError {
        GoRegexError::TooLarge { limit: self.limit, holder: self.holder }
    }
}
