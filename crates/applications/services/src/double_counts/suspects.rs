//! Compares each entry, and the sum of each origin's entries, with all others.

use super::choices::{CountedSide, PairChoice, ResolvedChoice, sum_hours};
use super::entries::{CountedEntry, EntryName};
use super::evidence::{OverlapEvidence, ProfiledHours, RequestHour, RequestProfile, find_evidence};
use crate::request_amounts::count_requests;
use serde::Serialize;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Further pairs are found once these have a choice.
const MAX_CANDIDATES: usize = 5000;
const MAX_LISTED_NAMES: usize = 1000;

/// Entries that may have the same requests. Each side is the sum of its entries.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SuspectedPair {
    pub first: Vec<EntryName>,
    pub second: Vec<EntryName>,
    pub first_requests: u64,
    pub second_requests: u64,
    /// `None` if the pair has a choice, and the month shows no reason for it.
    pub evidence: Option<OverlapEvidence>,
    /// `None` until the author has chosen.
    pub counts: Option<CountedSide>,
}

/// An entry, or the sum of several.
struct ComparedSide<'e> {
    members: BTreeSet<usize>,
    hours: Cow<'e, [RequestHour]>,
    profile: RequestProfile,
    /// The choices that have all its members on one side, each with whether that is the first.
    choices: BTreeSet<(usize, bool)>,
}

struct PairCandidate<'s> {
    outer: &'s BTreeSet<usize>,
    inner: &'s BTreeSet<usize>,
    evidence: OverlapEvidence,
}

impl<'e> ComparedSide<'e> {
    fn new(members: BTreeSet<usize>, entries: &'e [CountedEntry], choices: &[ResolvedChoice]) -> ComparedSide<'e> {
        let hours = match members.first() {
            Some(only) if members.len() == 1 => Cow::Borrowed(entries[*only].hours.as_slice()),
            _ => Cow::Owned(sum_hours(&members, entries)),
        };
        let mut own_choices = BTreeSet::new();
        for (at, choice) in choices.iter().enumerate() {
            for (side, is_first) in [(&choice.first, true), (&choice.second, false)] {
                if members.is_subset(side) {
                    own_choices.insert((at, is_first));
                }
            }
        }
        let profile = RequestProfile::new(&hours);
        ComparedSide { members, hours, profile, choices: own_choices }
    }

    fn profiled(&self) -> ProfiledHours<'_> {
        (&*self.hours, &self.profile)
    }

    fn has_choice_against(&self, other: &ComparedSide<'_>) -> bool {
        self.choices.iter().any(|(at, is_first)| other.choices.contains(&(*at, !*is_first)))
    }
}

impl PairCandidate<'_> {
    /// Of candidates about the same entries, the lowest is the best question.
    fn rank(&self) -> usize {
        let sums = usize::from(self.outer.len() > 1) + usize::from(self.inner.len() > 1);
        match (self.evidence == OverlapEvidence::EqualRequests, sums) {
            (true, 2) => 0,
            (true, _) => 1 + sums,
            (false, _) => 3 + sums,
        }
    }

    fn overlaps(&self, other: &PairCandidate<'_>) -> bool {
        (!self.outer.is_disjoint(other.outer) && !self.inner.is_disjoint(other.inner))
            || (!self.outer.is_disjoint(other.inner) && !self.inner.is_disjoint(other.outer))
    }
}

/// Call this before the choices are applied.
pub(super) fn describe_choice(
    choice: &PairChoice,
    resolved: &ResolvedChoice,
    entries: &[CountedEntry],
) -> SuspectedPair {
    let first = ComparedSide::new(resolved.first.clone(), entries, &[]);
    let second = ComparedSide::new(resolved.second.clone(), entries, &[]);
    SuspectedPair {
        first: choice.first.clone(),
        second: choice.second.clone(),
        first_requests: count_side(&resolved.first, entries),
        second_requests: count_side(&resolved.second, entries),
        evidence: compare_sides(&first, &second, entries).map(|candidate| candidate.evidence),
        counts: Some(choice.counts),
    }
}

/// Returns pairs that have no choice. The first side of each has more requests on the days that both have.
pub(super) fn find_suspects(entries: &[CountedEntry], choices: &[ResolvedChoice]) -> Vec<SuspectedPair> {
    let sides = list_sides(entries, choices);
    let mut candidates: Vec<PairCandidate<'_>> = Vec::new();
    for (at, one) in sides.iter().enumerate() {
        if candidates.len() >= MAX_CANDIDATES {
            break;
        }
        for other in sides[at + 1..].iter().filter(|other| !one.has_choice_against(other)) {
            candidates.extend(compare_sides(one, other, entries));
        }
    }
    candidates.sort_by_key(PairCandidate::rank);

    let mut listed: Vec<&PairCandidate<'_>> = Vec::new();
    let mut names = 0;
    for candidate in &candidates {
        if names < MAX_LISTED_NAMES && !listed.iter().any(|other| other.overlaps(candidate)) {
            names += candidate.outer.len() + candidate.inner.len();
            listed.push(candidate);
        }
    }

    let list_names = |side: &BTreeSet<usize>| Vec::from_iter(side.iter().map(|at| entries[*at].name.clone()));
    Vec::from_iter(listed.into_iter().map(|candidate| SuspectedPair {
        first: list_names(candidate.outer),
        second: list_names(candidate.inner),
        first_requests: count_side(candidate.outer, entries),
        second_requests: count_side(candidate.inner, entries),
        evidence: Some(candidate.evidence),
        counts: None,
    }))
}

/// Sums come first, so that the limit of candidates does not hide them.
fn list_sides<'e>(entries: &'e [CountedEntry], choices: &[ResolvedChoice]) -> Vec<ComparedSide<'e>> {
    let mut compared = Vec::new();
    let mut origins: BTreeMap<_, BTreeSet<usize>> = BTreeMap::new();
    for (at, entry) in entries.iter().enumerate() {
        if count_requests(&entry.days) == 0 {
            continue;
        }
        origins.entry((&entry.source_tenant, &entry.origin)).or_default().insert(at);
        if !entry.hours.is_empty() {
            compared.push(BTreeSet::from([at]));
        }
    }
    let sums = origins.into_values().filter(|members| members.len() > 1);
    Vec::from_iter(sums.chain(compared).map(|members| ComparedSide::new(members, entries, choices)))
}

fn compare_sides<'s>(
    one: &'s ComparedSide<'_>,
    other: &'s ComparedSide<'_>,
    entries: &[CountedEntry],
) -> Option<PairCandidate<'s>> {
    let one_entry = &entries[*one.members.first()?];
    let other_entry = &entries[*other.members.first()?];
    if one_entry.has_origin_of(other_entry) {
        return None;
    }

    let mut shares_site = false;
    if one.members.len() == 1 && other.members.len() == 1 && one_entry.source_tenant == other_entry.source_tenant {
        if one_entry.sites.is_disjoint(&other_entry.sites) {
            // A proxy gives each request to one of its sites, whichever source of theirs counts.
            if !one_entry.reporters.is_disjoint(&other_entry.reporters) {
                return None;
            }
        } else {
            // Hours cannot tell proxies side by side from a chain in which one has only a part of the requests.
            shares_site = true;
        }
    }

    let is_inner = one.profile.has_fewer_requests(&other.profile)?;
    let (inner, outer) = if is_inner { (one, other) } else { (other, one) };
    let evidence = match find_evidence(inner.profiled(), outer.profiled()) {
        Some(OverlapEvidence::EqualRequests) => OverlapEvidence::EqualRequests,
        // A part of a sum shows more clearly in the entry that has it.
        _ if outer.members.len() > 1 && inner.members.len() == 1 => return None,
        _ if shares_site => OverlapEvidence::SameSite,
        evidence => evidence?,
    };
    Some(PairCandidate { outer: &outer.members, inner: &inner.members, evidence })
}

fn count_side(members: &BTreeSet<usize>, entries: &[CountedEntry]) -> u64 {
    members.iter().map(|at| count_requests(&entries[*at].days)).fold(0, u64::saturating_add)
}
