//! The sites that a proxy names in its lines. Each is judged like an application of its name.

use crate::conventions::without_provider;
use crate::hourly::{MeasuringPlan, SiteNames, group_by_site};
use crate::reader::HISTORY_SECONDS;
use crate::recent::{RecentMinutes, recent_range, sum_site_minutes};
use crate::request_reader::MeasuredApplications;
use crate::sources::SourceKey;
use insights::{MeasuredApplication, MeasuredRequests};
use line_reading::RequestOutcome;
use querier::{QueryContext, QueryError};
use std::collections::BTreeSet;

/// Adds the requests of the sites of some proxies between two Unix seconds, for as long a history as metrics have.
///
/// `names` should be those of earlier calls: while a site is down, Traefik names only its router.
pub fn measure_sites(
    context: &QueryContext,
    proxies: BTreeSet<String>,
    (since, now): (i64, i64),
    names: &mut SiteNames,
    all: &mut MeasuredApplications,
) -> Result<(), QueryError> {
    if proxies.is_empty() {
        return Ok(());
    }
    let count = (now / 60 - since.clamp(now - HISTORY_SECONDS, now) / 60 + 1) as usize;
    let range = recent_range((now + 1) * 1000, count);
    let sources = MeasuringPlan::for_lines(range, Some(proxies)).measure(context)?;
    names.add_routes(&sources);

    for (site, keys) in group_by_site(&sources, names) {
        // An agent can make the lines of each site an application of their own.
        if keys.iter().any(|key| key.application == site) {
            continue;
        }
        // Links lead to the lines of this proxy, and an inner one lacks the failures of the outer.
        let is_inner = |key: &SourceKey| sources[key].values().any(|hour| hour.totals.is_chained);
        let named = keys.iter().filter(|key| without_provider(&key.application) != site);
        let proxy = named.min_by_key(|key| is_inner(key)).unwrap_or(&keys[0]);
        let minutes = RecentMinutes { requests: sum_site_minutes(&sources, &keys, range), probes: Vec::new() };
        let others = keys.iter().map(|key| &key.application).filter(|name| **name != proxy.application);
        let of_site = MeasuredApplication {
            proxy: Some(proxy.application.clone()),
            other_proxies: BTreeSet::from_iter(others).into_iter().cloned().collect(),
            ..minutes.to_measured(now)
        };
        context.hold(size_of_val(&*of_site.requests) + size_of_val(&*of_site.heartbeats))?;
        if !of_site.requests.is_empty() {
            add_site(all.entry(site.to_owned()).or_default(), of_site);
        }
    }
    Ok(())
}

/// An application's own counters have exact statuses. They lack the requests that never reach it, so its proxy tells of
/// the minutes in which they are silent or have missed failures.
fn add_site(known: &mut MeasuredApplication, site: MeasuredApplication) {
    if !known.has_statuses() {
        known.requests.clear();
    }
    add_missed_failures(&mut known.requests, site.requests.clone());
    let counted = known.requests.iter().filter(|requests| requests.count > 0.0);
    let counted = BTreeSet::from_iter(counted.map(|requests| requests.time / 60));
    known.requests.extend(site.requests.into_iter().filter(|requests| !counted.contains(&(requests.time / 60))));
    known.heartbeats.extend(site.heartbeats);
    known.proxy = site.proxy;
    known.other_proxies = site.other_proxies;
}

/// Takes a proxy's requests for the minutes in which only it has seen failures.
pub(crate) fn add_missed_failures(own: &mut Vec<MeasuredRequests>, of_proxy: Vec<MeasuredRequests>) {
    let missed = &list_failing_minutes(&of_proxy) - &list_failing_minutes(own);
    own.retain(|requests| !missed.contains(&(requests.time / 60)));
    own.extend(of_proxy.into_iter().filter(|requests| missed.contains(&(requests.time / 60))));
}

fn list_failing_minutes(all: &[MeasuredRequests]) -> BTreeSet<i64> {
    let failed = all.iter().filter(|requests| {
        requests.count > 0.0 && RequestOutcome::of_status(requests.status) == RequestOutcome::Failed
    });
    failed.map(|requests| requests.time / 60).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_tells_of_the_failures_that_counters_have_missed() {
        let measure = |all: &[(i64, u16)]| {
            let requests = all.iter().map(|&(time, status)| MeasuredRequests { time, status, count: 5.0 });
            MeasuredApplication { requests: requests.collect(), ..MeasuredApplication::default() }
        };
        let mut known = measure(&[(0, 201), (60, 201), (120, 502)]);
        add_site(&mut known, measure(&[(0, 200), (60, 200), (60, 500), (120, 500), (180, 500)]));
        let found = Vec::from_iter(known.requests.iter().map(|requests| (requests.time, requests.status)));
        assert_eq!(found, [(0, 201), (120, 502), (60, 200), (60, 500), (180, 500)]);
    }
}
