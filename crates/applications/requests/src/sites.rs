//! The sites that a proxy names in its lines. Each is judged like an application of its name.

use crate::applications::MeasuredApplications;
use crate::hourly::{MeasuredSources, MeasuringPlan};
use crate::reader::HISTORY_SECONDS;
use crate::recent::{RecentMinutes, recent_range, sum_site_minutes};
use crate::sources::{SourceKey, without_provider};
use insights::{MeasuredApplication, MeasuredRequests};
use line_reading::RequestOutcome;
use querier::{QueryContext, QueryError};
use std::collections::{BTreeMap, BTreeSet};

/// Finds the sites of a tenant's sources.
#[derive(Clone, Default)]
pub struct SiteNames {
    backends_by_router: BTreeMap<String, String>,
}

impl SiteNames {
    /// The lines that name only a router can be in another application than those that name both.
    pub fn add_route(&mut self, router: &str, backend: &str) {
        if !router.is_empty() && !backend.is_empty() && !self.backends_by_router.contains_key(router) {
            self.backends_by_router.insert(router.to_owned(), backend.to_owned());
        }
    }

    pub fn add_routes(&mut self, all: &MeasuredSources) {
        for key in all.keys() {
            self.add_route(&key.router, &key.backend);
        }
    }

    pub fn site_of<'a>(&'a self, key: &'a SourceKey) -> &'a str {
        without_provider(if !key.is_of_proxy() {
            &key.application
        } else if key.backend.is_empty() {
            self.backends_by_router.get(&key.router).unwrap_or(&key.router)
        } else {
            &key.backend
        })
    }

    pub fn memory_bytes(&self) -> usize {
        let texts = self.backends_by_router.iter().flat_map(|(router, backend)| [router, backend]);
        texts.map(|text| size_of::<String>() + text.len()).sum()
    }
}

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

/// Lists the lines of proxies.
pub(crate) fn group_by_site<'s, 'k: 's>(
    all: &'k MeasuredSources,
    names: &'s SiteNames,
) -> BTreeMap<&'s str, Vec<&'k SourceKey>> {
    let mut sites: BTreeMap<&str, Vec<&SourceKey>> = BTreeMap::new();
    for key in all.keys().filter(|key| key.is_of_proxy()) {
        sites.entry(names.site_of(key)).or_default().push(key);
    }
    sites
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
    use crate::sources::LINE_SOURCE;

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

    #[test]
    fn a_site_has_the_lines_of_its_backend_and_those_that_found_none() {
        let mut all = MeasuredSources::new();
        for (application, backend, router) in [
            ("traefik", "shop@file", "www@file"),
            ("traefik", "", "www@file"),
            ("traefik", "", "lost@file"),
            ("traefik", "", ""),
            ("wiki@file", "wiki@file", "w@file"),
        ] {
            let key = SourceKey::new(application, LINE_SOURCE);
            all.insert(SourceKey { backend: backend.into(), router: router.into(), ..key }, BTreeMap::new());
        }
        let mut names = SiteNames::default();
        names.add_routes(&all);

        let found = Vec::from_iter(group_by_site(&all, &names).into_iter().map(|(site, keys)| (site, keys.len())));
        assert_eq!(found, [("lost", 1), ("shop", 2), ("wiki", 1)]);
    }
}
