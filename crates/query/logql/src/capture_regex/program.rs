//! Compiles an expression into steps for the backtracking matcher.

use super::class_chain::{ChainLink, ClassChain, MAX_LINKS};
use crate::regex_analysis::{bytes_of_class, matched_bytes, required_literal};
use crate::search_profile::SearchNeedle;
use log_columns::ByteSet;
use model::go_regex::parse_go_regex;
use regex_syntax::hir::{Class, Hir, HirKind, Look, Repetition};

pub const MAX_GROUPS: usize = 32;
const MAX_STEPS: usize = 200;
const WORD_BYTES: ByteSet =
    ByteSet::DIGITS.union(ByteSet::of(b"_abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"));
const LINE_BYTES: ByteSet = ByteSet::of(b"\n").complement();

#[derive(Debug)]
pub struct RegexProgram {
    /// A match is complete after the last.
    pub steps: Vec<RegexStep>,
    /// `None` if matches begin at the start of the text.
    pub start: Option<MatchStart>,
    /// Finds fewer starts than `start`, unless that is a longer literal.
    pub chain: Option<ClassChain>,
    /// The steps before this one are in no choice, so every match passes them.
    pub first_choice: usize,
    /// Every match has it.
    pub required: Option<SearchNeedle>,
    /// No match has one of these bytes.
    pub foreign: Option<ByteClass>,
}

#[derive(Debug)]
pub enum RegexStep {
    Literal(Box<SearchNeedle>),
    /// With what follows, if that can begin within the run.
    Run(ByteRun, Option<MatchStart>),
    /// Continues at the first step, and at the second if that fails.
    Choice(usize, usize),
    Jump(usize),
    /// Saves the position as the start (even) or the end (odd) of a group.
    Save(usize),
    NotAfter(ByteSet),
    NotBefore(ByteSet),
    /// Exactly one of the bytes around the position is in the set.
    Boundary(ByteSet),
}

#[derive(Debug)]
pub struct ByteRun {
    pub class: ByteClass,
    pub min: usize,
    pub max: usize,
    pub is_greedy: bool,
    /// The class has either all characters from DEL on, or none.
    pub is_exact: bool,
}

/// How the rest of a match begins, unless it does so at the end of the text.
#[derive(Debug)]
pub struct MatchStart {
    pub class: ByteClass,
    pub literal: Option<Box<SearchNeedle>>,
}

/// A set of bytes that is quick to search for.
#[derive(Debug)]
pub struct ByteClass {
    pub set: ByteSet,
    table: Box<[bool; 256]>,
    only_member: Option<u8>,
    only_other: Option<u8>,
}

impl ByteClass {
    fn new(set: ByteSet) -> ByteClass {
        let only_byte =
            |set: ByteSet| (set.0.is_power_of_two() && set != ByteSet::NON_ASCII).then(|| set.0.ilog2() as u8);
        let table = Box::new(std::array::from_fn(|byte| set.contains(byte as u8)));
        ByteClass { set, table, only_member: only_byte(set), only_other: only_byte(set.complement()) }
    }

    /// Returns how many bytes at the start of a text are members.
    #[inline]
    pub fn count_leading(&self, text: &[u8]) -> usize {
        let end = match self.only_other {
            Some(other) => memchr::memchr(other, text),
            None if self.set == ByteSet::ALL => None,
            None => text.iter().position(|byte| !self.table[usize::from(*byte)]),
        };
        end.unwrap_or(text.len())
    }

    /// Returns the offset of the first or last member.
    #[inline]
    pub fn find(&self, text: &[u8], is_backward: bool) -> Option<usize> {
        let is_member = |byte: &u8| self.table[usize::from(*byte)];
        match (self.only_member, is_backward) {
            (Some(member), false) => memchr::memchr(member, text),
            (Some(member), true) => memchr::memrchr(member, text),
            (None, false) => text.iter().position(is_member),
            (None, true) => text.iter().rposition(is_member),
        }
    }
}

impl ByteRun {
    fn new(class: &Class, min: u32, max: Option<u32>, is_greedy: bool) -> ByteRun {
        let set = bytes_of_class(class);
        let mut others = class.clone();
        others.negate();
        ByteRun {
            class: ByteClass::new(set),
            min: min as usize,
            max: max.map_or(usize::MAX, |max| max as usize),
            is_greedy,
            is_exact: !set.intersects(bytes_of_class(&others)),
        }
    }

    pub fn counts_characters(&self) -> bool {
        self.min > 1 || self.max < usize::MAX
    }

    /// Whether a text of bytes in the class is as many characters in it, as far as that matters.
    #[inline]
    pub fn is_certain(&self, text: &[u8]) -> bool {
        self.is_exact && !self.counts_characters() || text.iter().all(|byte| *byte < 127)
    }
}

impl RegexProgram {
    pub fn compile(pattern: &str) -> Option<RegexProgram> {
        let hir = parse_go_regex(pattern)?;
        let required = required_literal(pattern).map(|text| SearchNeedle::new(&text, false));
        let foreign = matched_bytes(pattern).map(|bytes| ByteClass::new(bytes.complement()));
        let mut program =
            RegexProgram { steps: Vec::new(), start: None, chain: None, first_choice: 0, required, foreign };
        program.add(&hir)?;

        if !matches!(program.step_from(0), Some(RegexStep::NotAfter(ByteSet::ALL))) {
            program.start = Some(program.start_at(0));
        }
        program.first_choice = program.steps.iter().take_while(|step| !matches!(step, RegexStep::Choice(..))).count();
        if program.start.as_ref().is_some_and(|start| start.literal.as_ref().is_none_or(|text| text.bytes().len() == 1))
        {
            program.chain = program.leading_chain();
        }
        for at in 0..program.steps.len() {
            let next = program.start_at(at + 1);
            if let RegexStep::Run(run, within) = &mut program.steps[at] {
                *within = (run.min < run.max && run.class.set.intersects(next.class.set)).then_some(next);
            }
        }
        Some(program)
    }

    /// Returns a chain that matches wherever the steps before the first choice do.
    fn leading_chain(&self) -> Option<ClassChain> {
        let mut links: Vec<ChainLink> = Vec::new();
        for step in &self.steps[..self.first_choice] {
            match step {
                RegexStep::Literal(literal) => {
                    let bytes = literal.bytes().iter().take(MAX_LINKS);
                    links.extend(bytes.map(|byte| ChainLink { set: ByteSet::of(&[*byte]), repeats: false }));
                }
                // The matcher skips such a run faster than a chain reads it.
                RegexStep::Run(run, _) if run.max == usize::MAX && run.class.set.union(LINE_BYTES) == run.class.set => {
                    break;
                }
                RegexStep::Run(run, _) => {
                    let set = run.class.set;
                    links.extend(std::iter::repeat_n(ChainLink { set, repeats: false }, run.min.min(MAX_LINKS)));
                    // An optional run widens the link before it. A character beyond ASCII has several bytes.
                    let last = links.last_mut()?;
                    last.set = last.set.union(set);
                    last.repeats |= run.min < run.max || set.intersects(ByteSet::NON_ASCII);
                }
                _ => {}
            }
        }
        ClassChain::new(&links)
    }

    /// Returns the next step that looks at the text or makes a choice.
    pub fn step_from(&self, at: usize) -> Option<&RegexStep> {
        self.steps[at..].iter().find(|step| !matches!(step, RegexStep::Save(_)))
    }

    fn push(&mut self, step: RegexStep) -> Option<usize> {
        self.steps.push(step);
        Some(self.steps.len() - 1).filter(|at| *at < MAX_STEPS)
    }

    /// Adds a step that is replaced once its target is known.
    fn reserve(&mut self) -> Option<usize> {
        self.push(RegexStep::Jump(0))
    }

    fn add(&mut self, hir: &Hir) -> Option<()> {
        let step = match hir.kind() {
            HirKind::Empty => return Some(()),
            HirKind::Concat(parts) => return parts.iter().try_for_each(|part| self.add(part)),
            HirKind::Alternation(parts) => return self.add_alternatives(parts),
            HirKind::Literal(literal) => {
                RegexStep::Literal(SearchNeedle::new(str::from_utf8(&literal.0).ok()?, false).into())
            }
            HirKind::Class(class) => RegexStep::Run(ByteRun::new(class, 1, Some(1), true), None),
            HirKind::Repetition(times) => match times.sub.kind() {
                HirKind::Class(class) => RegexStep::Run(ByteRun::new(class, times.min, times.max, times.greedy), None),
                _ => return self.add_repetition(times),
            },
            HirKind::Capture(group) if group.name.is_none() => return self.add(&group.sub),
            HirKind::Capture(group) => {
                let number = Some(group.index as usize).filter(|number| *number < MAX_GROUPS)?;
                self.push(RegexStep::Save(2 * number))?;
                self.add(&group.sub)?;
                RegexStep::Save(2 * number + 1)
            }
            HirKind::Look(Look::Start) => RegexStep::NotAfter(ByteSet::ALL),
            HirKind::Look(Look::StartLF) => RegexStep::NotAfter(LINE_BYTES),
            HirKind::Look(Look::End) => RegexStep::NotBefore(ByteSet::ALL),
            HirKind::Look(Look::EndLF) => RegexStep::NotBefore(LINE_BYTES),
            HirKind::Look(Look::WordAscii) => RegexStep::Boundary(WORD_BYTES),
            HirKind::Look(_) => return None,
        };
        self.push(step).map(drop)
    }

    fn add_alternatives(&mut self, parts: &[Hir]) -> Option<()> {
        let (last, earlier) = parts.split_last()?;
        let mut exits = Vec::new();
        for part in earlier {
            let choice = self.reserve()?;
            self.add(part)?;
            exits.push(self.reserve()?);
            self.steps[choice] = RegexStep::Choice(choice + 1, self.steps.len());
        }
        self.add(last)?;
        exits.into_iter().for_each(|exit| self.steps[exit] = RegexStep::Jump(self.steps.len()));
        Some(())
    }

    fn add_repetition(&mut self, Repetition { min, max, greedy, sub }: &Repetition) -> Option<()> {
        // Engines differ in how often they repeat an empty match.
        if sub.properties().minimum_len()? == 0 && *max != Some(1) {
            return None;
        }
        (0..*min).try_for_each(|_| self.add(sub))?;

        let mut choices = Vec::new();
        for _ in 0..max.map_or(1, |max| max - min) {
            choices.push(self.reserve()?);
            self.add(sub)?;
        }
        if max.is_none() {
            self.push(RegexStep::Jump(choices[0]))?;
        }
        let end = self.steps.len();
        for at in choices {
            self.steps[at] = if *greedy { RegexStep::Choice(at + 1, end) } else { RegexStep::Choice(end, at + 1) };
        }
        Some(())
    }

    fn start_at(&self, at: usize) -> MatchStart {
        let class = ByteClass::new(self.first_bytes(at, &mut [false; MAX_STEPS + 1]));
        let literal =
            if let Some(RegexStep::Literal(literal)) = self.step_from(at) { Some(literal.clone()) } else { None };
        MatchStart { class, literal }
    }

    fn first_bytes(&self, at: usize, is_seen: &mut [bool]) -> ByteSet {
        if std::mem::replace(&mut is_seen[at], true) {
            return ByteSet::default();
        }
        match self.steps.get(at) {
            None => ByteSet::ALL,
            Some(RegexStep::Literal(literal)) => ByteSet::of(&literal.bytes()[..1]),
            Some(RegexStep::Run(run, _)) if run.min > 0 => run.class.set,
            Some(RegexStep::Run(run, _)) => run.class.set.union(self.first_bytes(at + 1, is_seen)),
            Some(RegexStep::Choice(first, second)) => {
                self.first_bytes(*first, is_seen).union(self.first_bytes(*second, is_seen))
            }
            Some(RegexStep::Jump(target)) => self.first_bytes(*target, is_seen),
            Some(RegexStep::NotBefore(set)) => set.complement(),
            Some(RegexStep::Save(_) | RegexStep::NotAfter(_) | RegexStep::Boundary(_)) => {
                self.first_bytes(at + 1, is_seen)
            }
        }
    }
}
