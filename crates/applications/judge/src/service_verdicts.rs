//! Gives each declared service a verdict, and makes any service fail while its visitors or its probe show trouble.
//!
//! Both read the minutes that pages read. Times are Unix seconds.

use crate::application_judge::{ApplicationJudge, read_if_available};
use crate::error::JudgeError;
use crate::judgment::{SavedOpinions, TenantJudgment};
use crate::outages::read_records;
use counts::figures::{FigureQuery, FigureStep};
use futures::{StreamExt, stream};
use insights::outages::{TroubleSign, TroubleSignKind};
use insights::{ApplicationHealth, HealthEvidence, HealthFinding, HealthVerdict, SecondsInterval, TroubleKind};
use model::TenantId;
use querier::judged_second;
use requests::{MeasuredApplications, MinuteOutcomes, PublicTrouble};
use services::{MinuteRows, RequestChoice};
use services::{RecentMinutes, STATE_MINUTES, ServiceDeclarations, ServiceError, ServiceMinutes, ServiceState};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::time::{Instant, timeout_at};
use wire::discover::SERVICE_NAME;

/// As long as pages wait. It includes the time after which a read does without the bucket.
const MINUTES_TIMEOUT: Duration = Duration::from_secs(15);
const MAX_CONCURRENT_SOURCES: usize = 4;
const STATE_SECONDS: i64 = STATE_MINUTES as i64 * 60;
/// As on the tile of an application.
const RECENT_ERROR_MINUTES: usize = 15;
/// The requests of a longer range are taken from the hourly figures.
const MAX_MEASURED_MINUTES: i64 = 26 * 60;

impl ApplicationJudge {
    pub(crate) async fn add_services(
        &self,
        tenant: &TenantId,
        opinions: &SavedOpinions,
        judgment: &mut TenantJudgment,
        now: i64,
    ) {
        let TenantJudgment { verdicts, warnings, lacks_services } = judgment;
        let mut declarations = None;
        if let Some(view) = &opinions.view {
            declarations =
                read_if_available("services", async { Ok(self.services.decode_all(view, tenant).await?) }).await;
        }
        *lacks_services = declarations.is_none();
        let declarations = declarations.unwrap_or_default();

        let now_ms = (now + 1) * 1000;
        let deadline = Instant::now() + MINUTES_TIMEOUT;
        let suspects =
            verdicts.iter().filter(|verdict| verdict.is_suspect && !declarations.contains_key(&verdict.name));
        let suspects = BTreeSet::from_iter(suspects.map(|verdict| verdict.name.clone()));
        let read_suspects = self.services.read_application_minutes(
            tenant,
            suspects.clone(),
            STATE_MINUTES,
            now_ms,
            MinuteRows::AtLeastHeads,
        );
        let (of_suspects, (mut of_services, failure)) =
            tokio::join!(read_until(deadline, read_suspects), self.read_services(&declarations, deadline, now_ms));
        if let Some(error) = failure.as_ref().or(of_suspects.as_ref().err()) {
            warnings.push(format!("health is judged without some of the latest requests and probes: {error}"));
        }

        let of_suspects = of_suspects.unwrap_or_default();
        for verdict in verdicts.iter_mut().filter(|verdict| suspects.contains(&verdict.name)) {
            match of_suspects.get(&verdict.name) {
                Some(minutes) => judge_suspect(verdict, minutes, opinions, now),
                None => verdict.outage.lacks_data = true,
            }
        }
        insights::cover_proxies(verdicts, now);

        let mut former_names = None;
        if !declarations.is_empty() {
            former_names =
                read_if_available("services", async { Ok(self.services.read_former_names(tenant).await?) }).await;
        }
        for (name, declaration) in &declarations {
            let is_unread = !of_services.contains_key(name);
            let ServiceMinutes { minutes, feeders } =
                of_services.remove(name).unwrap_or_else(|| ServiceMinutes::unread(declaration));
            let own_feeders = feeders.into_iter().filter(|(source, _)| source == tenant).map(|(_, feeder)| feeder);
            let mut feeders = BTreeSet::from_iter(own_feeders);
            feeders.retain(|feeder| !declarations.contains_key(feeder));

            let mut service = judge_service(verdicts, name, &minutes, &feeders, opinions, now);
            service.evidence.extend(find_request_evidence(declaration.requests.as_ref(), &minutes));
            service.outage.related.extend(former_names.iter().flat_map(|names| names.of_service(name)));
            if is_unread {
                service.outage.lacks_data = true;
                // An old dismissal must not hide it.
                service.last_seen = now;
            }
            verdicts.push(service);
        }
        insights::fold_site_logs(verdicts);
        self.extend_long_troubles(tenant, opinions, verdicts, now).await;
    }

    /// Leaves out the services whose sources cannot be read, and returns one of these errors.
    async fn read_services(
        &self,
        declarations: &ServiceDeclarations,
        deadline: Instant,
        now_ms: i64,
    ) -> (BTreeMap<String, ServiceMinutes>, Option<JudgeError>) {
        let mut by_sources: BTreeMap<BTreeSet<&TenantId>, ServiceDeclarations> = BTreeMap::new();
        for (name, declaration) in declarations {
            by_sources
                .entry(declaration.list_tenants().collect())
                .or_default()
                .insert(name.clone(), declaration.clone());
        }
        let mut reads = Vec::new();
        for own in by_sources.values() {
            reads.push(read_until(
                deadline,
                self.services.read_service_minutes(own, STATE_MINUTES, now_ms, MinuteRows::AtLeastHeads),
            ));
        }

        let mut all = BTreeMap::new();
        let mut failure = None;
        let mut results = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_SOURCES);
        while let Some(result) = results.next().await {
            match result {
                Ok(minutes) => all.extend(minutes),
                Err(error) => failure = Some(error),
            }
        }
        (all, failure)
    }

    /// The minutes reach back for an hour. The record of an outage knows when a longer trouble began.
    async fn extend_long_troubles(
        &self,
        tenant: &TenantId,
        opinions: &SavedOpinions,
        verdicts: &mut [HealthVerdict],
        now: i64,
    ) {
        let is_long = |verdict: &HealthVerdict| {
            verdict.is_service && verdict.outage.signs.iter().any(|sign| now - sign.since > STATE_SECONDS / 2)
        };
        let Some(view) = opinions.view.as_ref().filter(|_| verdicts.iter().any(is_long)) else { return };
        let records = read_if_available("outages", read_records(view, tenant)).await.unwrap_or_default();
        for verdict in verdicts.iter_mut().filter(|verdict| is_long(verdict)) {
            let open = records.iter().find(|record| record.is_open() && record.listed.service == verdict.name);
            if let (Some(finding), Some(open)) = (&mut verdict.finding, open) {
                finding.since = finding.since.min(open.listed.start);
            }
        }
    }

    /// Returns the requests of the sites and the declared services among the verdicts, in whole minutes or hours.
    pub(crate) async fn measure_services(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        verdicts: &[HealthVerdict],
        interval: SecondsInterval,
    ) -> Result<MeasuredApplications, JudgeError> {
        let wanted = verdicts.iter().filter(|verdict| verdict.is_service || verdict.proxy.is_some());
        let names = BTreeSet::from_iter(wanted.map(|verdict| verdict.name.clone()));
        let end = judged_second(interval);
        let count = end / 60 - interval.start / 60 + 1;
        let mut all = MeasuredApplications::new();
        if names.is_empty() || count <= 0 {
            return Ok(all);
        }

        if count > MAX_MEASURED_MINUTES {
            let query = FigureQuery::new(interval.start.max(0) * 1000, end * 1000, FigureStep::Whole);
            let query = FigureQuery { applications: Some(Vec::from_iter(names)), ..query };
            for (name, figures) in self.services.read_figures(admitted, &query).await?.applications {
                let own = &mut all.entry(name).or_default().figures;
                own.requests = Some(figures.total.requests);
                own.failed_requests = figures.total.known_failures();
            }
            return Ok(all);
        }

        let tenant = admitted.tenant();
        let declarations = self.services.read_declarations(tenant).await?;
        let end_ms = (end + 1) * 1000;
        let mut minutes =
            self.services.read_minutes(tenant, &declarations, names, count as usize, end_ms, MinuteRows::All).await?;
        minutes.retain(|_, own| !own.requests.is_empty());
        all.extend(minutes.into_iter().map(|(name, own)| (name, own.to_measured(end))));
        Ok(all)
    }
}

async fn read_until<T>(
    deadline: Instant,
    read: impl Future<Output = Result<T, ServiceError>>,
) -> Result<T, JudgeError> {
    Ok(timeout_at(deadline, read).await.map_err(|_| JudgeError::Late)??)
}

/// Whether the round that finds this verdict begins an outage, or continues one.
pub fn is_announced_at_once(verdict: &HealthVerdict, opinions: &SavedOpinions) -> bool {
    verdict.health == ApplicationHealth::Failing
        && verdict.outage.signs.iter().any(|sign| sign.kind == TroubleSignKind::Degraded)
        && !verdict.is_hidden_by(opinions.dismissals.get(&verdict.name).copied())
}

/// Judges a service without a declaration by its minutes. Failures that its team has answered do not make it fail.
fn judge_suspect(verdict: &mut HealthVerdict, minutes: &RecentMinutes, opinions: &SavedOpinions, now: i64) {
    if verdict.health != ApplicationHealth::Failing && is_answered(verdict, opinions, now) {
        // The minutes have no causes. Only the record knows which failures a mark or a dismissal is about.
        let requests = verdict.unmuted_requests.iter();
        let requests = requests.map(|&(succeeded, failed)| MinuteOutcomes { succeeded, failed, other: 0.0 });
        let unmuted = RecentMinutes { requests: requests.collect(), probes: minutes.probes.clone() };
        let (Some(trouble), Some(_)) = (unmuted.find_trouble(now), minutes.find_trouble(now)) else { return };
        fail_with_trouble(verdict, trouble);
    }
    add_public_trouble(verdict, minutes, now);
}

/// Whether its team has marked an error or ended an outage that the minutes may still have.
fn is_answered(HealthVerdict { name, proxy, .. }: &HealthVerdict, opinions: &SavedOpinions, now: i64) -> bool {
    let is_marked = opinions.marks.iter().any(|mark| {
        (mark.application == *name || Some(&mark.application) == proxy.as_ref())
            && mark.until.is_none_or(|until| now - until < STATE_SECONDS)
    });
    is_marked || opinions.dismissals.get(name).is_some_and(|second| now - second < STATE_SECONDS)
}

fn add_public_trouble(verdict: &mut HealthVerdict, minutes: &RecentMinutes, now: i64) {
    verdict.outage.recovered = verdict.outage.recovered.max(minutes.find_recovery(now));
    let Some(trouble) = minutes.find_trouble(now) else { return };
    for (kind, since) in [(TroubleSignKind::Degraded, Some(trouble.since)), (TroubleSignKind::Down, trouble.down_since)]
    {
        if let Some(since) = since {
            verdict.outage.signs.push(TroubleSign { kind, since, error: None });
        }
    }
    fail_with_trouble(verdict, trouble);
}

fn fail_with_trouble(verdict: &mut HealthVerdict, trouble: PublicTrouble) {
    let finding = HealthFinding::new(TroubleKind::Errors, trouble.since, trouble.text);
    verdict.fail_with(HealthFinding { is_of_requests: !trouble.is_of_probe, ..finding });
}

/// An application with the name of the service becomes it, and leaves `verdicts`.
pub fn judge_service(
    verdicts: &mut Vec<HealthVerdict>,
    name: &str,
    minutes: &RecentMinutes,
    feeders: &BTreeSet<String>,
    opinions: &SavedOpinions,
    now: i64,
) -> HealthVerdict {
    let state = minutes.judge_state();
    let position = verdicts.iter().position(|verdict| verdict.label == SERVICE_NAME && verdict.name == name);
    let mut service = position.map_or_else(|| judge_minutes(name, minutes), |at| verdicts.remove(at));
    service.is_service = true;
    service.outage.lacks_data = position.is_none() && state.is_none();
    service.last_seen = service.last_seen.max(minutes.find_last_seen(now).unwrap_or(0));

    for feeder in verdicts.iter_mut().filter(|verdict| feeders.contains(&verdict.name)) {
        // A former name of its application is silent for good.
        let is_retired = feeder.health == ApplicationHealth::Silent && state == Some(ServiceState::Operational);
        if !is_retired && !feeder.is_hidden_by(opinions.dismissals.get(&feeder.name).copied()) {
            take_on_feeder(&mut service, feeder);
        }
    }
    add_public_trouble(&mut service, minutes, now);
    service
}

/// Returns the verdict of a service that has no trouble.
fn judge_minutes(name: &str, minutes: &RecentMinutes) -> HealthVerdict {
    let mut verdict = HealthVerdict::unknown(SERVICE_NAME, name);
    let has_visitors = minutes.requests.iter().any(|minute| minute.failed_share().is_some());
    if minutes.probes.iter().any(|minute| minute.failed_share().is_some()) {
        verdict.evidence.insert(HealthEvidence::Probes);
    }

    if minutes.requests.iter().rev().take(RECENT_ERROR_MINUTES).any(|minute| minute.failed > 0.0) {
        verdict.health = ApplicationHealth::Errors;
        verdict.badge = "some errors";
        return verdict;
    }
    match minutes.judge_state() {
        Some(ServiceState::Idle) => verdict.badge = "quiet",
        Some(_) if has_visitors => verdict.badge = "no errors now",
        Some(_) => verdict.badge = "running",
        None => {}
    }
    verdict
}

fn find_request_evidence(choice: Option<&RequestChoice>, minutes: &RecentMinutes) -> Option<HealthEvidence> {
    if minutes.requests.iter().all(|minute| *minute == MinuteOutcomes::default()) {
        return None;
    }
    match choice? {
        RequestChoice::Lines { .. } => Some(HealthEvidence::AccessLines),
        RequestChoice::Metric { .. } => Some(HealthEvidence::RequestMetrics),
        RequestChoice::Spans { .. } => Some(HealthEvidence::Spans),
        RequestChoice::Rule { .. } => None,
    }
}

fn take_on_feeder(service: &mut HealthVerdict, feeder: &mut HealthVerdict) {
    let has_lines = feeder.proxy.is_none() || feeder.evidence.contains(&HealthEvidence::LogLevels);
    if feeder.health < service.health || service.outage.lacks_data {
        service.health = feeder.health;
        service.badge = feeder.badge;
        service.finding.clone_from(&feeder.finding);
        service.doubt.clone_from(&feeder.doubt);
        service.cause_in = None;
    }
    if feeder.health == service.health && has_lines && service.cause_in.is_none() {
        service.cause_in = Some(feeder.name.clone());
    }

    service.last_seen = service.last_seen.max(feeder.last_seen);
    service.evidence.extend(&feeder.evidence);
    let evidence = &mut service.outage;
    evidence.lacks_data = false;
    evidence.recovered = evidence.recovered.max(feeder.outage.recovered);
    evidence.related.extend(feeder.outage.related.iter().chain([&feeder.name]).cloned());

    feeder.part_of.get_or_insert_with(|| service.name.clone());
    feeder.outage.is_covered = true;
}

#[cfg(test)]
mod tests {
    use super::*;
    use ApplicationHealth::{Failing, Silent};
    use insights::ErrorMark;

    const NOW: i64 = 1_800_000_000;

    /// Ten requests a minute, of which all fail in the last minutes.
    fn fail_for(minutes: usize) -> RecentMinutes {
        let none = MinuteOutcomes::default();
        let mut requests = vec![MinuteOutcomes { succeeded: 10.0, ..none }; STATE_MINUTES];
        requests[STATE_MINUTES - minutes..].fill(MinuteOutcomes { failed: 10.0, ..none });
        RecentMinutes { requests, probes: Vec::new() }
    }

    /// Describes the service `www`, and an application that feeds it.
    fn check(minutes: &RecentMinutes, application: Option<(&str, ApplicationHealth)>, expected: &str) {
        let mut verdicts = Vec::new();
        if let Some((name, health)) = application {
            verdicts.push(HealthVerdict { health, badge: health.name(), ..HealthVerdict::unknown(SERVICE_NAME, name) });
        }
        let service =
            judge_service(&mut verdicts, "www", minutes, &["web".to_owned()].into(), &SavedOpinions::default(), NOW);
        verdicts.push(service);

        let describe = |one: &HealthVerdict| {
            let remark = match &one.part_of {
                Some(service) if one.outage.is_covered => format!(" in {service}"),
                _ if one.outage.lacks_data => " without data".to_owned(),
                _ => String::new(),
            };
            format!("{} {}{remark}", one.name, one.badge)
        };
        assert_eq!(Vec::from_iter(verdicts.iter().map(describe)).join(", "), expected);
    }

    #[test]
    fn a_service_has_one_verdict_of_its_minutes_and_its_feeders() {
        let unread = RecentMinutes::default();
        check(&unread, None, "www health unknown without data");
        check(&fail_for(0), None, "www no errors now");
        check(&fail_for(1), None, "www some errors");
        check(&fail_for(3), None, "www failing");

        check(&fail_for(0), Some(("web", Failing)), "web failing in www, www failing");
        check(&unread, Some(("web", Silent)), "web silent in www, www silent");
        check(&fail_for(3), Some(("web", Silent)), "web silent in www, www failing");
        check(&fail_for(0), Some(("web", Silent)), "web silent, www no errors now");
        check(&fail_for(3), Some(("www", ApplicationHealth::Ok)), "www failing");
    }

    #[test]
    fn the_requests_of_a_source_are_evidence() {
        let choice = RequestChoice::Lines { tenant: TenantId::ouro(), applications: Vec::new(), sites: Vec::new() };
        assert_eq!(find_request_evidence(Some(&choice), &fail_for(0)), Some(HealthEvidence::AccessLines));
        assert_eq!(find_request_evidence(Some(&choice), &RecentMinutes::default()), None);
    }

    #[test]
    fn only_the_failures_that_nobody_has_answered_make_a_service_fail() {
        let mark = |application: &str, until| ErrorMark {
            application: application.into(),
            title: "t".into(),
            values: Vec::new(),
            time: 0,
            until,
            is_exact: true,
            combinations: Vec::new(),
        };
        for (mark, dismissed, unmuted_minutes, expected_minutes) in [
            (None, None, 0, Some(10)),
            (Some(mark("other", None)), None, 0, Some(10)),
            (Some(mark("www", None)), None, 0, None),
            (Some(mark("proxy", None)), None, 0, None),
            (Some(mark("www", None)), None, 2, None),
            (Some(mark("www", None)), None, 10, Some(10)),
            (Some(mark("www", Some(NOW - 60))), None, 0, None),
            (Some(mark("www", Some(NOW - STATE_SECONDS))), None, 0, Some(10)),
            (None, Some(NOW - 120), 2, None),
            (None, Some(NOW - 240), 4, Some(4)),
        ] {
            let case = format!("{mark:?} {dismissed:?} {unmuted_minutes}");
            let dismissals = dismissed.into_iter().map(|second| ("www".to_owned(), second)).collect();
            let opinions = SavedOpinions { view: None, marks: Vec::from_iter(mark), dismissals };
            let mut verdict = HealthVerdict {
                proxy: Some("proxy".into()),
                last_seen: NOW,
                unmuted_requests: fail_for(unmuted_minutes)
                    .requests
                    .iter()
                    .map(|one| (one.succeeded, one.failed))
                    .collect(),
                ..HealthVerdict::unknown(SERVICE_NAME, "www")
            };

            judge_suspect(&mut verdict, &fail_for(10), &opinions, NOW);
            assert_eq!(is_announced_at_once(&verdict, &opinions), expected_minutes.is_some(), "{case}");
            assert_eq!(verdict.finding.map(|finding| (NOW - finding.since) / 60 + 1), expected_minutes, "{case}");
        }
    }

    /// A page can be read in any minute, and the next round comes within the following one.
    #[test]
    fn the_team_is_told_whatever_a_page_has_shown() {
        let mut shown = 0;
        for seed in 0..2000_u64 {
            let mut requests = Vec::new();
            for minute in 0..=STATE_MINUTES as u64 {
                let draw = |salt: u64, period: u64| (((seed * 61 + minute / period + salt) * 0x9E37_79B1) >> 7) % 4;
                let count = (draw(1, 1) * (1 + seed % 9)) as f32;
                let failed = count * [0.0, 0.0, 0.25, 1.0][draw(2, 1 + seed % 7) as usize];
                requests.push(MinuteOutcomes { succeeded: count - failed, failed, other: 0.0 });
            }
            let of_page = RecentMinutes { requests: requests[1..STATE_MINUTES].to_vec(), probes: Vec::new() };
            if matches!(of_page.judge_state(), Some(ServiceState::Outage | ServiceState::Degraded)) {
                shown += 1;
                check(&RecentMinutes { requests: requests[1..].to_vec(), probes: Vec::new() }, None, "www failing");
            }
        }
        assert!(shown > 100, "{shown}");
    }
}
