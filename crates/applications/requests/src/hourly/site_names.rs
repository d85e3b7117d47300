//! The site to which each source belongs.

use super::MeasuredSources;
use crate::conventions::without_provider;
use crate::sources::SourceKey;
use std::collections::BTreeMap;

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sources::LINE_SOURCE;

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
