//! Finds the first match of a program by backtracking.

use super::program::{ByteClass, ByteRun, MatchStart, RegexProgram, RegexStep};
use crate::search_profile::SearchNeedle;
use log_columns::ByteSet;
use std::ops::Range;

/// Work is counted in bytes that are scanned. The general engine takes longer than all of the allowed work.
const WORK_PER_STEP: usize = 8;
const ALLOWED_WORK_PER_BYTE: usize = 24;
const MIN_ALLOWED_WORK: usize = 2048;
const MAX_DEPTH: usize = 128;

/// The result is not known. It may be once the value at this offset of the subject is.
#[derive(Debug, Clone, Copy)]
pub struct Undecided(pub Option<usize>);

pub type Decided<T> = Result<T, Undecided>;

impl Undecided {
    pub const ANYWAY: Undecided = Undecided(None);
}

/// A text in which single bytes may stand for unknown values. Each answer holds for all of their texts.
pub trait MatchSubject {
    /// Whether each byte stands for itself.
    const IS_LITERAL: bool = false;

    fn text(&self) -> &str;

    /// Returns the offset after the last foreign byte before a literal, or 0. `None` if the literal does not occur.
    fn earliest_start(&self, literal: &SearchNeedle, foreign: Option<&ByteClass>) -> Option<usize>;

    /// False beyond the text.
    fn has_byte(&self, at: usize, set: ByteSet) -> Decided<bool>;

    fn has_literal(&self, at: usize, literal: &SearchNeedle) -> Decided<bool>;

    /// Returns the end of the longest run, which may be too short.
    fn run_end(&self, at: usize, run: &ByteRun) -> Decided<usize>;

    /// Returns the first or last offset in a range at which a match may go on.
    fn find_start(&self, range: Range<usize>, start: &MatchStart, is_backward: bool) -> Decided<Option<usize>>;
}

impl MatchSubject for str {
    const IS_LITERAL: bool = true;

    fn text(&self) -> &str {
        self
    }

    fn earliest_start(&self, literal: &SearchNeedle, foreign: Option<&ByteClass>) -> Option<usize> {
        let before = &self.as_bytes()[..literal.find_exact(self.as_bytes())?];
        Some(foreign.and_then(|foreign| foreign.find(before, true)).map_or(0, |at| at + 1))
    }

    fn has_byte(&self, at: usize, set: ByteSet) -> Decided<bool> {
        Ok(self.as_bytes().get(at).is_some_and(|byte| set.contains(*byte)))
    }

    #[inline]
    fn has_literal(&self, at: usize, literal: &SearchNeedle) -> Decided<bool> {
        let literal = literal.bytes();
        Ok(self
            .as_bytes()
            .get(at..at + literal.len())
            .is_some_and(|text| text.iter().zip(literal).all(|(a, b)| a == b)))
    }

    #[inline]
    fn run_end(&self, at: usize, run: &ByteRun) -> Decided<usize> {
        let rest = &self.as_bytes()[at..];
        let len = run.class.count_leading(&rest[..run.max.min(rest.len())]);
        run.is_certain(&rest[..len]).then_some(at + len).ok_or(Undecided::ANYWAY)
    }

    #[inline]
    fn find_start(&self, range: Range<usize>, start: &MatchStart, is_backward: bool) -> Decided<Option<usize>> {
        let text = &self.as_bytes()[range.clone()];
        let found = match &start.literal {
            Some(literal) if !is_backward && range.end == self.len() => literal.find_exact(text),
            _ => start.class.find(text, is_backward),
        };
        Ok(found.map(|found| range.start + found))
    }
}

struct RegexMatcher<'m, S: ?Sized> {
    program: &'m RegexProgram,
    subject: &'m S,
    bounds: &'m mut [u32],
    work_left: usize,
}

/// Returns whether there is a match. `bounds` then has the start and end of each group in it.
pub fn find_match<S: MatchSubject + ?Sized>(program: &RegexProgram, subject: &S, bounds: &mut [u32]) -> Decided<bool> {
    let first =
        program.required.as_ref().map_or(Some(0), |literal| subject.earliest_start(literal, program.foreign.as_ref()));
    let Some(first) = first else { return Ok(false) };
    let text = subject.text();
    let work_left = MIN_ALLOWED_WORK + ALLOWED_WORK_PER_BYTE * text.len();
    let mut matcher = RegexMatcher { program, subject, bounds, work_left };
    if matcher.matches_at(0, first, 0)? {
        return Ok(true);
    }
    let Some(start) = &program.start else { return Ok(false) };

    // A later start within a leading run would only try the same ends of it again.
    let skip_leading_run = |at| match program.step_from(0) {
        Some(RegexStep::Run(run, _)) if run.max == usize::MAX => subject.run_end(at, run),
        _ => Ok(at),
    };
    let mut from = skip_leading_run(first)?;
    while let Some(at) = matcher.next_start(from, start)? {
        from = at + 1;
        if text.is_char_boundary(at) {
            if matcher.matches_at(0, at, 0)? {
                return Ok(true);
            }
            from = from.max(skip_leading_run(at)?);
        }
    }
    matcher.matches_at(0, text.len(), 0)
}

impl<S: MatchSubject + ?Sized> RegexMatcher<'_, S> {
    fn spend(&mut self, work: usize) -> Decided<()> {
        self.work_left = self.work_left.checked_sub(work).ok_or(Undecided::ANYWAY)?;
        Ok(())
    }

    fn next_start(&mut self, from: usize, start: &MatchStart) -> Decided<Option<usize>> {
        let text = self.subject.text().as_bytes();
        let Some(chain) = self.program.chain.as_ref().filter(|_| S::IS_LITERAL) else {
            return self.subject.find_start(from..text.len(), start, false);
        };
        let Some(found) = chain.find(&text[from..]) else { return Ok(None) };
        self.spend(found.end)?;
        Ok(Some(from + found.start))
    }

    /// Whether the steps from `next` on match at an offset.
    fn matches_at(&mut self, mut next: usize, mut at: usize, depth: usize) -> Decided<bool> {
        if depth > MAX_DEPTH {
            return Err(Undecided::ANYWAY);
        }
        let subject = self.subject;
        let steps = &self.program.steps[..];
        while let Some(step) = steps.get(next) {
            let start = at;
            let before = at.wrapping_sub(1);
            next += 1;
            let passes = match step {
                RegexStep::Literal(literal) => {
                    at += literal.bytes().len();
                    subject.has_literal(start, literal)?
                }
                RegexStep::Run(run, within) => {
                    at = subject.run_end(start, run)?;
                    if let Some(within) = within.as_ref().filter(|_| at - start >= run.min) {
                        return self.matches_after_run(next, start..at, run, within, depth + 1);
                    }
                    at - start >= run.min
                }
                RegexStep::Choice(first, _) if self.matches_at(*first, at, depth + 1)? => return Ok(true),
                RegexStep::Choice(_, target) | RegexStep::Jump(target) => {
                    next = *target;
                    true
                }
                // Any later match overwrites it, so it need not be restored.
                RegexStep::Save(bound) if next <= self.program.first_choice => {
                    self.bounds[*bound] = at as u32;
                    true
                }
                RegexStep::Save(bound) => {
                    let earlier = std::mem::replace(&mut self.bounds[*bound], at as u32);
                    if self.matches_at(next, at, depth + 1)? {
                        return Ok(true);
                    }
                    self.bounds[*bound] = earlier;
                    false
                }
                RegexStep::NotAfter(set) => !subject.has_byte(before, *set)?,
                RegexStep::NotBefore(set) => !subject.has_byte(at, *set)?,
                RegexStep::Boundary(set) => subject.has_byte(before, *set)? != subject.has_byte(at, *set)?,
            };
            self.spend(WORK_PER_STEP + at - start)?;
            if !passes {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Tries each end that a run can have.
    fn matches_after_run(
        &mut self,
        next: usize,
        longest: Range<usize>,
        run: &ByteRun,
        start: &MatchStart,
        depth: usize,
    ) -> Decided<bool> {
        self.spend(WORK_PER_STEP + longest.len())?;
        if run.is_greedy && self.matches_at(next, longest.end, depth)? {
            return Ok(true);
        }

        let mut untried = longest.clone();
        while let Some(end) = self.subject.find_start(untried.clone(), start, run.is_greedy)? {
            untried = if run.is_greedy { untried.start..end } else { end + 1..untried.end };
            let is_possible = end - longest.start >= run.min && self.subject.text().is_char_boundary(end);
            if is_possible && self.matches_at(next, end, depth)? {
                return Ok(true);
            }
        }
        Ok(!run.is_greedy && self.matches_at(next, longest.end, depth)?)
    }
}
