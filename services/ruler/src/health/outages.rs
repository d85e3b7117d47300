//! Decides when an outage begins, has a new cause, and ends. Each of these is one message.
//!
//! All that it knows is in the records, which a querier stores, apart from the rounds before a beginning. Times without a
//! unit are Unix seconds.

use crate::settings::HealthSettings;
use insights::outages::{ListedOutage, OutageCause, OutageEvidence, OutageProgress, OutageRecord};
use insights::outages::{TroubleSign, TroubleSignKind, merge_outages};
use insights::{ApplicationHealth, ApplicationStatus, TenantStatus};
use model::duration::saturating_millis;
use std::collections::{BTreeMap, BTreeSet};

/// An outage begins when an application has been broken in this many rounds, with all that have followed it by then.
/// What a public page may show does not wait.
const ROUNDS_TO_BEGIN: [(ApplicationHealth, u32); 2] =
    [(ApplicationHealth::Failing, 2), (ApplicationHealth::Silent, 3)];
/// The data of one agent's applications ends within this time.
const SAME_STOP_SECONDS: i64 = 120;
/// For this long, a silence explains why other applications turn silent, and an outage without data stays open.
const MAX_SILENCE_SECONDS: i64 = 86_400;
/// The third outage within this many rounds, without a new error, flaps. A sign that was absent for as long is news again.
const MEMORY_ROUNDS: i64 = 120;
/// So that a site which breaks every half hour has one outage.
pub const FLAPPING_RECOVERY_ROUNDS: u32 = 45;
/// The first minutes of an outage bring errors one after the other.
const ROUNDS_BETWEEN_CAUSES: i64 = 5;
/// A sign that is noticed later than this was there all along.
const MAX_SIGN_AGE_SECONDS: i64 = 15 * 60;
const MAX_CAUSES: usize = 10;
const MAX_SIGNS: usize = 32;

#[derive(Default)]
pub struct OutageTracker {
    /// The open outages, and those that have ended lately.
    records: Vec<OutageRecord>,
    /// By the name of a broken application without an outage.
    broken_rounds: BTreeMap<String, u32>,
}

/// What one round knows.
struct OutageRound<'a> {
    status: &'a TenantStatus,
    applications: BTreeMap<&'a str, &'a ApplicationStatus>,
    no_evidence: OutageEvidence,
    recovery_rounds: u32,
    interval_ms: i64,
    now_ms: i64,
    now: i64,
}

impl OutageTracker {
    pub fn records(&self) -> &[OutageRecord] {
        &self.records
    }

    pub fn list_unsaved(&self) -> impl Iterator<Item = &OutageRecord> {
        self.records.iter().filter(|record| record.is_unsaved)
    }

    /// Takes the stored records, which include all that were unsaved.
    pub fn take_stored(&mut self, stored: Vec<OutageRecord>) {
        for record in &mut self.records {
            record.is_unsaved = false;
        }
        self.records = merge_outages(stored, std::mem::take(&mut self.records));
    }

    /// Takes on the outages that subscribers have heard of, unless they have records.
    pub fn adopt(&mut self, mut announced: Vec<OutageRecord>) {
        let known = BTreeSet::from_iter(self.records.iter().map(|record| (&record.listed.service, &record.group)));
        announced.retain(|record| !known.contains(&(&record.listed.service, &record.group)));
        if !announced.is_empty() {
            self.records = merge_outages(std::mem::take(&mut self.records), announced);
        }
    }

    pub fn advance(&mut self, status: &TenantStatus, settings: &HealthSettings, now_ms: i64) {
        let round = OutageRound {
            status,
            applications: status.applications.iter().map(|one| (one.name.as_str(), one)).collect(),
            no_evidence: OutageEvidence::default(),
            recovery_rounds: settings.recovery_rounds,
            interval_ms: saturating_millis(settings.interval),
            now_ms,
            now: now_ms / 1000,
        };
        self.records.retain(|record| {
            let max_age_ms =
                if record.is_unsaved { MAX_SILENCE_SECONDS * 1000 } else { MEMORY_ROUNDS * round.interval_ms };
            record.is_open() || now_ms - record.changed_ms <= max_age_ms
        });

        self.begin_outages(&round);
        for record in self.records.iter_mut().filter(|record| record.is_open()) {
            round.continue_outage(record);
        }
        self.end_recovered_outages(&round);

        // What is still silent once the agent is back has another cause.
        if self.find_agent_loss(&round).is_none() {
            for record in self.records.iter_mut().filter(|record| record.is_open() && record.progress.is_explained) {
                if record.progress.calm_since_ms.is_none() {
                    record.progress.is_explained = false;
                    round.note_change(record);
                }
            }
        }
    }

    fn begin_outages(&mut self, round: &OutageRound<'_>) {
        let open = self.records.iter().filter(|record| record.is_open());
        let open = BTreeSet::from_iter(open.map(|record| record.listed.service.as_str()));
        let mut unreported = Vec::from_iter(round.applications.values().copied());
        unreported.retain(|one| {
            one.health.is_broken() && !open.contains(&*one.name) && !round.evidence(&one.name).is_covered
        });

        let previous = std::mem::take(&mut self.broken_rounds);
        for status in &unreported {
            self.broken_rounds.insert(status.name.clone(), previous.get(&status.name).map_or(1, |rounds| rounds + 1));
        }

        let agent_lost_at = self.find_agent_loss(round);
        for (health, min_rounds) in ROUNDS_TO_BEGIN {
            let members = Vec::from_iter(unreported.iter().filter(|status| status.health == health));
            if !members.iter().any(|one| self.broken_rounds[&one.name] >= min_rounds || round.is_public(&one.name)) {
                continue;
            }
            for status in members {
                let mut record = round.begin_outage(status);
                // A job that runs each hour turns silent hours after its agent was lost.
                record.progress.is_explained =
                    record.progress.is_silent && agent_lost_at.is_some_and(|lost_at| last_seen(status) <= lost_at);
                record.progress.is_flapping = self.is_flapping(&record, round);
                self.broken_rounds.remove(&status.name);
                self.records.push(record);
            }
        }
    }

    fn is_flapping(&self, new: &OutageRecord, round: &OutageRound<'_>) -> bool {
        let mut earlier = Vec::from_iter(self.records.iter().filter(|one| one.listed.service == new.listed.service));
        earlier.retain(|one| !one.listed.is_gone && round.now_ms - one.changed_ms <= MEMORY_ROUNDS * round.interval_ms);

        let is_known = |kind| earlier.iter().flat_map(|one| &one.progress.signs).any(|(known, _)| *known == kind);
        let has_new_error =
            new.progress.signs.iter().any(|(kind, _)| matches!(kind, TroubleSignKind::Error(_)) && !is_known(*kind));
        (earlier.len() >= 2 || earlier.iter().any(|one| one.progress.is_flapping)) && !has_new_error
    }

    /// Applications that broke together and recover in close succession end together.
    fn end_recovered_outages(&mut self, round: &OutageRound<'_>) {
        let over = self.records.iter().filter(|record| record.is_open() && round.has_recovered(record));
        let groups = BTreeSet::from_iter(over.map(|record| record.group.clone()));
        for record in self.records.iter_mut().filter(|record| record.is_open() && groups.contains(&record.group)) {
            let is_calm = record.progress.calm_since_ms.is_some() && !round.is_unknown(record);
            if round.has_recovered(record) || (is_calm && !record.progress.is_flapping) {
                round.end_outage(record);
            }
        }
    }

    /// Returns the second by which an agent was lost, if several applications or the whole tenant stopped then.
    fn find_agent_loss(&self, round: &OutageRound<'_>) -> Option<i64> {
        let mut starts_by_group: BTreeMap<&str, Vec<i64>> = BTreeMap::new();
        for record in self.records.iter().filter(|record| record.is_open() && !record.progress.is_explained) {
            if round.is_recent_silence(record) {
                starts_by_group.entry(&record.group).or_default().push(record.listed.start);
            }
        }

        let last_data = round.applications.values().map(|status| last_seen(status)).max();
        let losses = starts_by_group.into_values().filter_map(|starts| {
            let lost_at = starts.iter().max()? + SAME_STOP_SECONDS;
            (starts.len() > 1 || last_data <= Some(lost_at)).then_some(lost_at)
        });
        losses.max()
    }
}

impl OutageRound<'_> {
    fn evidence(&self, name: &str) -> &OutageEvidence {
        self.status.outages.get(name).unwrap_or(&self.no_evidence)
    }

    fn is_public(&self, name: &str) -> bool {
        self.evidence(name).signs.iter().any(|sign| sign.kind == TroubleSignKind::Degraded)
    }

    fn is_recent_silence(&self, record: &OutageRecord) -> bool {
        record.progress.is_silent && self.now - record.listed.start < MAX_SILENCE_SECONDS
    }

    /// Whether nothing shows that it works, nor that it is broken.
    fn is_unknown(&self, record: &OutageRecord) -> bool {
        let name = record.listed.service.as_str();
        if self.applications.contains_key(name) {
            return self.evidence(name).lacks_data && self.now - record.progress.told < MAX_SILENCE_SECONDS;
        }
        // A silent application has not recovered when its tile disappears.
        self.status.is_partial || !self.status.has_services || self.is_recent_silence(record)
    }

    fn has_recovered(&self, record: &OutageRecord) -> bool {
        let least_rounds = if record.progress.is_flapping { FLAPPING_RECOVERY_ROUNDS } else { 1 };
        // The first calm round counts too, and rounds are not quite punctual.
        let needed_ms = i64::from(self.recovery_rounds.max(least_rounds)) * self.interval_ms - self.interval_ms * 3 / 2;
        !self.is_unknown(record) && record.progress.calm_since_ms.is_some_and(|since| self.now_ms - since >= needed_ms)
    }

    /// A change must hold against all versions that it has seen, even if the clock of another ruler is ahead.
    fn note_change(&self, record: &mut OutageRecord) {
        record.changed_ms = self.now_ms.max(record.changed_ms + 1);
        record.is_unsaved = true;
    }

    fn begin_outage(&self, status: &ApplicationStatus) -> OutageRecord {
        let details = status.details.clone().unwrap_or_default();
        let start = details.since.map_or(self.now, |since| since.min(self.now));
        OutageRecord {
            listed: ListedOutage {
                service: status.name.clone(),
                health: status.health,
                start,
                end: None,
                is_gone: false,
                causes: vec![OutageCause { since: start, reason: details.reason, error: details.cause }],
            },
            group: format!("{}-{}", status.health.name(), self.now_ms),
            changed_ms: self.now_ms,
            is_unsaved: true,
            progress: OutageProgress {
                told: self.now,
                signs: self.evidence(&status.name).signs.iter().map(|sign| (sign.kind, self.now)).collect(),
                is_silent: status.health == ApplicationHealth::Silent,
                is_only_burning: self.evidence(&status.name).is_only_burning,
                ..OutageProgress::default()
            },
        }
    }

    fn continue_outage(&self, record: &mut OutageRecord) {
        let name = record.listed.service.as_str();
        if self.status.dismissed.contains(name) {
            return self.end_outage(record);
        }
        let before = (record.progress.calm_since_ms, record.progress.is_silent);
        match self.applications.get(name) {
            Some(status) if status.health.is_broken() => {
                let has_relapsed = record.progress.calm_since_ms.take().is_some() && record.progress.is_flapping;
                record.progress.is_silent = status.health == ApplicationHealth::Silent;
                let told = record.progress.later_causes;
                self.follow_causes(record, status);
                // The list shows each relapse with its own reason, but nobody is notified of it.
                if has_relapsed && record.progress.later_causes == told {
                    let details = status.details.clone().unwrap_or_default();
                    let since = details.since.map_or(self.now, |since| since.min(self.now));
                    list_cause(&mut record.listed, OutageCause { since, reason: details.reason, error: details.cause });
                }
            }
            _ if self.is_unknown(record) => {}
            _ => record.progress.calm_since_ms = record.progress.calm_since_ms.or(Some(self.now_ms)),
        }
        if before != (record.progress.calm_since_ms, record.progress.is_silent) {
            self.note_change(record);
        }
    }

    fn follow_causes(&self, record: &mut OutageRecord, status: &ApplicationStatus) {
        let signs = &self.evidence(&status.name).signs;
        let progress = &mut record.progress;
        let mut news = Vec::new();
        for sign in signs {
            let is_recent = sign.since > progress.told && self.now - sign.since <= MAX_SIGN_AGE_SECONDS;
            match progress.signs.iter_mut().find(|(kind, _)| *kind == sign.kind) {
                Some((_, seen)) => *seen = self.now,
                None if is_recent => news.push(sign),
                None => progress.signs.push((sign.kind, self.now)),
            }
        }
        progress.signs.retain(|(_, seen)| (self.now - seen) * 1000 <= MEMORY_ROUNDS * self.interval_ms);
        progress.signs.drain(..progress.signs.len().saturating_sub(MAX_SIGNS));

        let has_paused = (self.now - progress.told) * 1000 >= ROUNDS_BETWEEN_CAUSES * self.interval_ms;
        let has_turned_red = progress.is_only_burning && !self.evidence(&status.name).is_only_burning;
        if has_turned_red {
            progress.is_only_burning = false;
            // A budget's alert knows only when it began to fire.
            let since = status.details.as_ref().and_then(|details| details.since).unwrap_or(self.now);
            record.listed.start = since.clamp(record.listed.start - MAX_SIGN_AGE_SECONDS, record.listed.start);
        }

        let begins_to_fail = has_turned_red || status.health < record.listed.health;
        if begins_to_fail || (has_paused && !news.is_empty()) {
            self.add_cause(record, status, &news);
        }
    }

    fn add_cause(&self, record: &mut OutageRecord, status: &ApplicationStatus, news: &[&TroubleSign]) {
        let details = status.details.clone().unwrap_or_default();
        let since = news.iter().map(|sign| sign.since).min().unwrap_or(self.now);
        let error = news.iter().find_map(|sign| sign.error.clone()).or(details.cause);

        let OutageRecord { listed, progress, .. } = &mut *record;
        listed.health = listed.health.min(status.health);
        list_cause(listed, OutageCause { since, reason: details.reason, error });
        progress.signs.extend(news.iter().map(|sign| (sign.kind, self.now)));
        progress.told = self.now;
        progress.later_causes += 1;
        progress.is_explained = false;
        self.note_change(record);
    }

    /// A tile clears minutes after the last failure, or Ouro was away. Its evidence has the true time.
    fn end_outage(&self, record: &mut OutageRecord) {
        let name = record.listed.service.as_str();
        let evidence = self.evidence(name);
        let is_gone = !self.applications.contains_key(name) || evidence.lacks_data;
        let calm_since = record.progress.calm_since_ms.map_or(self.now, |since_ms| since_ms / 1000);
        let last_cause = record.listed.causes.last().map_or(record.listed.start, |cause| cause.since);
        let recovered = evidence.recovered.filter(|second| *second > last_cause && !record.progress.is_silent);

        record.listed.end =
            Some(recovered.map_or(calm_since, |second| second.min(calm_since)).max(record.listed.start));
        record.listed.is_gone = is_gone;
        self.note_change(record);
    }
}

/// The first cause always stays.
fn list_cause(outage: &mut ListedOutage, cause: OutageCause) {
    if outage.causes.len() >= MAX_CAUSES {
        outage.causes.remove(1);
    }
    outage.causes.push(cause);
}

fn last_seen(status: &ApplicationStatus) -> i64 {
    status.details.as_ref().map_or(0, |details| details.last_seen)
}

#[cfg(test)]
mod stories;
#[cfg(test)]
mod tests;
