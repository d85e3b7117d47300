//! A site behind a proxy has a verdict of its own, from the requests that the proxy has logged for it.

use super::{ApplicationHealth, HealthVerdict, SummarizedStream};
use crate::application::BACKEND_LABEL;
use crate::endpoints::site_of;
use crate::summary::LogSummary;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use wire::discover::SERVICE_NAME;

/// The tile of a proxy can clear this long after a site has recovered.
const MAX_LAG_SECONDS: i64 = 15 * 60;

/// Returns the site of an endpoint as its tile is named. Traefik appends the provider, as in `shop@docker`.
pub(crate) fn name_site(endpoint: &str) -> &str {
    site_of(endpoint).split('@').next().unwrap_or_default()
}

/// Returns the applications whose lines may name sites. Only their lines are worth reading for these.
pub fn list_proxies(summaries: &[Arc<LogSummary>]) -> BTreeSet<String> {
    let mut proxies = BTreeSet::new();
    for stream in summaries.iter().flat_map(|summary| SummarizedStream::list(summary)) {
        let Some(name) = stream.labels.get(SERVICE_NAME).filter(|name| !proxies.contains(name)) else { continue };
        let mut patterns = stream.series.iter().map(|series| &stream.patterns[series.pattern as usize]);
        if stream.labels.get(BACKEND_LABEL).is_some()
            || patterns.any(|pattern| !site_of(&pattern.endpoint).is_empty() && pattern.request().is_some())
        {
            proxies.insert(name);
        }
    }
    proxies.into_iter().map(str::to_owned).collect()
}

/// Gives each site the failing routes that its proxy has found. A proxy whose failures are those of its sites is then
/// covered by their outages, so that each site gets a message of its own.
pub fn cover_proxies(verdicts: &mut [HealthVerdict], now: i64) {
    let mut failures = BTreeMap::new();
    for verdict in verdicts.iter_mut() {
        for (site, finding) in verdict.site_failures.drain(..) {
            failures.insert((verdict.name.clone(), site), finding);
        }
    }

    // By proxy: until when one of its sites has failed.
    let mut failed_until: BTreeMap<String, i64> = BTreeMap::new();
    let mut logs_by_site: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for verdict in verdicts.iter() {
        if let Some(site) = find_logged_site(verdict) {
            logs_by_site.entry(site.to_owned()).or_default().push(verdict.name.clone());
        }
    }
    for site in verdicts.iter_mut() {
        let Some(proxy) = site.proxy.clone() else { continue };
        let mut proxies = logs_by_site.remove(&site.name).unwrap_or_default();
        proxies.push(proxy);
        proxies.extend(site.other_proxies.iter().cloned());
        for proxy in &proxies {
            if let Some(finding) = failures.remove(&(proxy.clone(), site.name.clone())) {
                site.fail_with(finding);
            }
        }

        let until = if site.health == ApplicationHealth::Failing { Some(i64::MAX) } else { site.outage.recovered };
        for proxy in proxies {
            site.outage.related.insert(proxy.clone());
            let latest = failed_until.entry(proxy).or_insert(i64::MIN);
            *latest = until.map_or(*latest, |until| until.max(*latest));
        }
    }

    for proxy in verdicts {
        let (Some(finding), Some(&until)) = (&proxy.finding, failed_until.get(&proxy.name)) else { continue };
        if !finding.is_of_requests || until <= finding.since {
            continue;
        }
        proxy.outage.is_covered = until > now - MAX_LAG_SECONDS;
        // A log that has only failures never shows a recovery.
        if !proxy.outage.is_covered && proxy.last_error.is_some_and(|last| last <= until) {
            let namespace = proxy.namespace.take();
            let last_seen = proxy.last_seen;
            *proxy = HealthVerdict { namespace, last_seen, ..HealthVerdict::unknown(&proxy.label, &proxy.name) };
        }
    }
}

/// An agent can make Traefik's lines of each site an application, such as `shop@file`.
fn find_logged_site(verdict: &HealthVerdict) -> Option<&str> {
    verdict.name.split_once('@').map(|(site, _)| site).filter(|_| !verdict.is_service)
}

/// Shows an application with the lines of one site as a part of that site, unless it has a trouble of its own.
pub fn fold_site_logs(verdicts: &mut [HealthVerdict]) {
    let sites = verdicts.iter().filter(|verdict| verdict.proxy.is_some());
    let tiles_by_site =
        BTreeMap::from_iter(sites.map(|site| (site.name.clone(), site.part_of.as_ref().unwrap_or(&site.name).clone())));
    for log in verdicts {
        if log.part_of.is_none() && (log.outage.is_covered || !log.health.is_broken()) {
            log.part_of = find_logged_site(log).and_then(|site| tiles_by_site.get(site)).cloned();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::{HealthFinding, TroubleKind};

    #[test]
    fn a_proxy_is_covered_while_its_failures_are_those_of_a_site() {
        let failure = HealthFinding::new(TroubleKind::Errors, 600, String::new());
        for (is_of_requests, has_failing_route, recovered, now, expected) in [
            (true, true, None, 9000, (true, ApplicationHealth::Failing)),
            (false, true, None, 900, (false, ApplicationHealth::Failing)),
            (true, false, Some(660), 900, (true, ApplicationHealth::Ok)),
            (true, false, Some(660), 9000, (false, ApplicationHealth::Ok)),
            (true, false, Some(60), 900, (false, ApplicationHealth::Ok)),
        ] {
            let mut proxy = HealthVerdict::unknown(SERVICE_NAME, "haproxy");
            proxy.fail_with(HealthFinding { is_of_requests, ..failure.clone() });
            if has_failing_route {
                proxy.site_failures.push(("wiki".into(), failure.clone()));
            }
            let mut site = HealthVerdict::unknown(SERVICE_NAME, "wiki");
            site.proxy = Some("haproxy".into());
            site.outage.recovered = recovered;

            let mut verdicts = [proxy, site];
            cover_proxies(&mut verdicts, now);
            assert_eq!((verdicts[0].outage.is_covered, verdicts[1].health), expected, "{recovered:?} {now}");
        }
    }

    #[test]
    fn each_proxy_of_a_site_is_covered_and_recovers_with_it() {
        let failure = HealthFinding::new(TroubleKind::Errors, 600, String::new());
        for (recovered, last_error, expected) in [
            (None, 8940, (true, ApplicationHealth::Failing)),
            (Some(900), 840, (false, ApplicationHealth::Ok)),
            (Some(900), 8940, (false, ApplicationHealth::Failing)),
        ] {
            let mut proxy = HealthVerdict::unknown(SERVICE_NAME, "traefik-b");
            proxy.fail_with(HealthFinding { is_of_requests: true, ..failure.clone() });
            proxy.last_error = Some(last_error);
            let mut site = HealthVerdict::unknown(SERVICE_NAME, "wiki");
            (site.proxy, site.other_proxies) = (Some("traefik-a".into()), ["traefik-b".into()].into());
            site.outage.recovered = recovered;
            if recovered.is_none() {
                site.fail_with(failure.clone());
            }

            let mut verdicts = [proxy, site];
            cover_proxies(&mut verdicts, 9000);
            assert_eq!((verdicts[0].outage.is_covered, verdicts[0].health), expected, "{recovered:?} {last_error}");
        }
    }

    #[test]
    fn the_log_of_a_site_shares_its_tile_and_its_outage() {
        let failure = HealthFinding::new(TroubleKind::Errors, 600, String::new());
        for (is_site_failing, expected) in [(true, (true, Some("wiki"))), (false, (false, None))] {
            let mut log = HealthVerdict::unknown(SERVICE_NAME, "wiki@file");
            log.fail_with(HealthFinding { is_of_requests: true, ..failure.clone() });
            let mut site = HealthVerdict::unknown(SERVICE_NAME, "wiki");
            site.proxy = Some("traefik".into());
            if is_site_failing {
                site.fail_with(failure.clone());
            }

            let mut verdicts = [log, site];
            cover_proxies(&mut verdicts, 900);
            fold_site_logs(&mut verdicts);
            assert_eq!((verdicts[0].outage.is_covered, verdicts[0].part_of.as_deref()), expected);
        }
    }
}
