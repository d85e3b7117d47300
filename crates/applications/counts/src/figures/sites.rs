//! Regroups the requests of a tenant's applications by site, so that they can be added up.
//!
//! A proxy's log is one application with many sites. Its metrics, and the programs behind it, are an application for each
//! site. Where the names agree, these tell of the same requests.

use super::accounts::{AccountChooser, ServedHour, SourceHours};
use super::hours::ApplicationHours;
use requests::{SiteNames, SourceHour, SourceKey, SourceSelection, remove_chained_logs};
use std::collections::{BTreeMap, BTreeSet};

/// The hours of one window, by site and position.
#[derive(Default)]
pub struct SiteHours {
    sites: BTreeMap<String, BTreeMap<SourceKey, BTreeMap<usize, SourceHour>>>,
    /// By site: the lines of a proxy that services count. A site without any is counted whole by another source.
    claimed: BTreeMap<String, BTreeSet<SourceKey>>,
}

impl SiteHours {
    /// The memory of an hour of a source.
    pub const ENTRY_BYTES: usize = 2 * size_of::<SourceHour>();

    /// Leaves out what services count: each site of which a source is selected, except for its other routers.
    pub fn claim(&mut self, hours: &ApplicationHours, names: &SiteNames, selections: &[SourceSelection]) {
        for key in hours.sources.keys().chain([&hours.former_key]) {
            if selections.iter().any(|selection| selection.matches(key)) {
                let lines = self.claimed.entry(names.site_of(key).to_owned()).or_default();
                if key.is_of_proxy() {
                    lines.insert(key.clone());
                }
            }
        }
    }

    /// `chosen` is what counts of an application's hour.
    pub fn add(&mut self, at: usize, chosen: SourceHours<'_>, names: &SiteNames) {
        for (key, hour) in chosen {
            let site = names.site_of(key);
            if let Some(hours) = self.sites.get_mut(site).and_then(|sources| sources.get_mut(key)) {
                hours.insert(at, hour);
            } else {
                self.sites.entry(site.to_owned()).or_default().insert(key.clone(), BTreeMap::from([(at, hour)]));
            }
        }
    }

    /// Returns another application whose lines name a site.
    pub fn find_proxy(&self, site: &str) -> Option<&String> {
        self.sites
            .get(site)?
            .keys()
            .find(|key| key.is_of_proxy() && key.application != site)
            .map(|key| &key.application)
    }

    /// Returns the first `count` hours of each site, without what services count. With `adds_proxies`, a chain of
    /// proxies counts twice.
    pub fn list_served(&self, count: usize, adds_proxies: bool) -> impl Iterator<Item = (&String, Vec<ServedHour>)> {
        self.sites.keys().map(move |site| (site, self.list_served_of(site, count, adds_proxies)))
    }

    /// Like [`Self::list_served`], for one site.
    pub fn list_served_of(&self, site: &str, count: usize, adds_proxies: bool) -> Vec<ServedHour> {
        let is_unclaimed = |key: &SourceKey| match self.claimed.get(site) {
            Some(lines) => !lines.is_empty() && key.is_of_proxy() && !lines.contains(key),
            None => true,
        };
        let sources = self.sites.get(site).into_iter().flatten().filter(|(key, _)| is_unclaimed(key));

        let mut hours = vec![Vec::new(); count];
        for (key, own) in sources {
            for (at, hour) in own.range(..count) {
                hours[*at].push((key, *hour));
            }
        }
        let chained = if adds_proxies { vec![false; count] } else { remove_chained_logs(&mut hours) };

        let mut chooser = AccountChooser::default();
        let mut served = Vec::with_capacity(count);
        for (present, has_chain) in hours.into_iter().zip(chained) {
            let chosen = chooser.choose(present, SourceKey::account_in_site);
            let is_of_proxy_chain = has_chain && chosen.iter().any(|(key, _)| key.is_of_proxy());
            served.push(ServedHour { is_of_proxy_chain, ..ServedHour::sum(&chosen) });
        }
        served
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use requests::LINE_SOURCE;

    fn logged(application: &str, backend: &str, router: &str) -> SourceKey {
        SourceKey { backend: backend.into(), router: router.into(), ..SourceKey::new(application, LINE_SOURCE) }
    }

    #[test]
    fn a_site_counts_once_whoever_tells_of_it() {
        let applications = [
            vec![
                (logged("traefik", "shop@file", "www@file"), 500.0),
                // Without a backend, and without a router.
                (logged("traefik", "", "www@file"), 40.0),
                (logged("traefik", "", ""), 3.0),
            ],
            vec![(SourceKey::new("shop", "traefik_service_request_duration_seconds"), 500.0)],
            vec![(logged("shop@file", "", ""), 490.0)],
            vec![(logged("wiki", "", ""), 7.0)],
            vec![(logged("outer", "docs", ""), 90.0)],
            vec![(logged("inner", "docs", ""), 89.0)],
        ];

        let mut names = SiteNames::default();
        names.add_route("www@file", "shop@file");
        let mut sites = SiteHours::default();
        for sources in &applications {
            let is_chained = sources[0].0.application == "inner";
            let hour_of = |requests| SourceHour { requests, failed: Some(0.0), is_chained, ..SourceHour::default() };
            let chosen = sources.iter().map(|(key, requests)| (key, hour_of(*requests))).collect();
            sites.add(0, chosen, &names);
        }
        for (adds_proxies, docs) in [(false, 90.0), (true, 179.0)] {
            let served = Vec::from_iter(sites.list_served(1, adds_proxies));
            let found = Vec::from_iter(served.iter().map(|(site, hours)| (site.as_str(), hours[0].requests.requests)));
            assert_eq!(found, [("docs", docs), ("shop", 540.0), ("traefik", 3.0), ("wiki", 7.0)]);
            assert_eq!(served[0].1[0].is_of_proxy_chain, !adds_proxies);
        }
    }
}
