//! Finds the entries of a status page whose requests another entry has too.
//!
//! The entries of a page can select the same sources, which those of a report cannot. So they are first divided into
//! parts that share no source. These are compared like the entries of a report.

use super::entries::{CountedEntry, EntryName, EntrySources, RecordOrigin};
use super::evidence::OverlapEvidence;
use super::suspects::SuspectedPair;
use crate::claims::{ReportedService, SourceClaims, list_rule_rivals};
use crate::declaration::RequestChoice;
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use crate::projects::ProjectFigures;
use crate::request_amounts::{RequestAmounts, count_requests};
use counts::figures::{FigureGrid, FigureQuery};
use model::TenantId;
use model::clock::unix_millis;
use requests::FORMER_SOURCE;
use std::collections::{BTreeMap, BTreeSet};

/// The positions of the entries that have a source or a part.
type EntryPositions = BTreeSet<usize>;

#[derive(Default)]
struct EntryParts {
    parts: Vec<CountedEntry>,
    holders: BTreeMap<EntryName, EntryPositions>,
}

impl ServiceDirectory {
    /// Returns pairs of positions in `entries`. The first has all requests of the second, as far as the hours of `query`
    /// show. Its step must be a day.
    pub async fn find_contained_entries(
        &self,
        entries: &[EntryName],
        query: &FigureQuery,
    ) -> Result<Vec<[usize; 2]>, ServiceError> {
        let mut declarations = BTreeMap::new();
        for tenant in BTreeSet::from_iter(entries.iter().map(|entry| &entry.tenant)) {
            declarations.insert(tenant, self.read_current_declarations(tenant).await?);
        }

        let mut services = Vec::new();
        // Each entry with requests, and the position of its service if it is declared.
        let mut listed = Vec::new();
        for (at, EntryName { tenant, name }) in entries.iter().enumerate() {
            let Some(declaration) = declarations[tenant].get(name) else {
                listed.push((at, None));
                continue;
            };
            if let Some(choice) = declaration.requests.clone() {
                listed.push((at, Some(services.len())));
                services.push(ReportedService { tenant: tenant.clone(), name: name.clone(), choice });
            }
        }

        let projects = ProjectFigures::of_services(self, services);
        let EntryParts { parts, holders } = projects.divide_entries(entries, &listed, query).await?;
        let (found, _) = projects.find_double_counts(parts, &[], query).await?;
        Ok(node::run_blocking(|| list_contained(&holders, &found.pairs)))
    }
}

impl ProjectFigures<'_> {
    async fn divide_entries(
        &self,
        entries: &[EntryName],
        listed: &[(usize, Option<usize>)],
        query: &FigureQuery,
    ) -> Result<EntryParts, ServiceError> {
        let mut all = EntryParts::default();
        let mut by_tenant: BTreeMap<&TenantId, BTreeMap<usize, EntryPositions>> = BTreeMap::new();
        for &(at, service) in listed {
            let mut tenant = &entries[at].tenant;
            if let Some(service) = service {
                let choice = &self.services[service].choice;
                tenant = choice.tenant();
                if let RequestChoice::Rule { metric, .. } = choice {
                    let part = all.new_part(tenant, self.read_rule_days(service, query).await?);
                    let origin = RecordOrigin::Rule(metric.clone());
                    all.add(CountedEntry { sources: EntrySources::Rule(service), origin, ..part }, [at].into());
                    continue;
                }
            }

            let claims = self.read_claims(tenant, query).await?;
            let sources = match service {
                Some(service) => claims.list_selected(service).to_vec(),
                None => choose_default_sources(&claims, &entries[at].name),
            };
            for source in sources {
                by_tenant.entry(tenant).or_default().entry(source).or_default().insert(at);
            }
        }

        for (tenant, holders) in by_tenant {
            let claims = self.read_claims(tenant, query).await?;
            all.add_measured(tenant, &claims, holders);
        }
        Ok(all)
    }

    async fn read_rule_days(&self, service: usize, query: &FigureQuery) -> Result<Vec<RequestAmounts>, ServiceError> {
        let rivals = list_rule_rivals(service, &self.services);
        let grid = FigureGrid::new(query, unix_millis())?;
        let days = self.directory.read_rule_requests(&self.services[service].choice, &rivals, grid).await?;
        Ok(Vec::from_iter(days.into_iter().map(|requests| RequestAmounts { requests, ..RequestAmounts::default() })))
    }
}

impl EntryParts {
    fn new_part(&self, tenant: &TenantId, days: Vec<RequestAmounts>) -> CountedEntry {
        CountedEntry::new(tenant, &self.parts.len().to_string(), days)
    }

    fn add(&mut self, part: CountedEntry, holders: EntryPositions) {
        if count_requests(&part.days) > 0 {
            self.holders.insert(part.name.clone(), holders);
            self.parts.push(part);
        }
    }

    /// Each site of a proxy is a part, because a program can be too small to show in the hours of the whole proxy.
    fn add_measured(&mut self, tenant: &TenantId, claims: &SourceClaims, holders: BTreeMap<usize, EntryPositions>) {
        let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (at, own) in holders {
            let source = &claims.sources[at];
            // The hours of the former method continue those of another source, and must not count as a further part.
            if source.key.source != FORMER_SOURCE {
                groups.entry((RecordOrigin::of_source(&source.key), &source.site, own)).or_default().push(at);
            }
        }
        for ((origin, _, own), positions) in groups {
            let part = self.new_part(tenant, claims.sum_sources(&positions));
            self.add(part.with_sources(claims, &origin, &positions), own);
        }
    }
}

/// Returns one account of the requests of a name without a declaration: the logs of proxies, or else the greatest.
fn choose_default_sources(claims: &SourceClaims, name: &str) -> Vec<usize> {
    let mut of_proxies = Vec::new();
    let mut accounts: BTreeMap<RecordOrigin, Vec<usize>> = BTreeMap::new();
    for (at, source) in claims.sources.iter().enumerate() {
        if (source.site == name || source.key.application == name) && source.key.source != FORMER_SOURCE {
            let origin = RecordOrigin::of_source(&source.key);
            if source.key.is_of_proxy() && !of_proxies.contains(&origin) {
                of_proxies.push(origin.clone());
            }
            accounts.entry(origin).or_default().push(at);
        }
    }

    if of_proxies.is_empty() {
        return accounts
            .into_values()
            .rev()
            .max_by_key(|own| count_requests(&claims.sum_sources(own)))
            .unwrap_or_default();
    }
    Vec::from_iter(of_proxies.iter().flat_map(|origin| &accounts[origin]).copied())
}

/// An entry contains another if it has each of that one's parts, or parts whose hours show these requests.
fn list_contained(holders: &BTreeMap<EntryName, EntryPositions>, pairs: &[SuspectedPair]) -> Vec<[usize; 2]> {
    let mut nested = Vec::new();
    for SuspectedPair { first, second, evidence, .. } in pairs {
        match evidence {
            // Two proxies of one site may stand side by side.
            None | Some(OverlapEvidence::SameSite) => {}
            Some(OverlapEvidence::EqualRequests) => nested.extend([(first, second), (second, first)]),
            Some(_) => nested.push((first, second)),
        }
    }
    let mut parts_by_entry: BTreeMap<usize, BTreeSet<&EntryName>> = BTreeMap::new();
    for (part, entries) in holders {
        for at in entries {
            parts_by_entry.entry(*at).or_default().insert(part);
        }
    }

    let mut contained = Vec::new();
    for (outer, own) in &parts_by_entry {
        let mut covered = own.clone();
        for (whole, inside) in &nested {
            if whole.iter().all(|part| own.contains(part)) {
                covered.extend(inside.iter());
            }
        }
        for (inner, parts) in &parts_by_entry {
            if inner != outer && parts.is_subset(&covered) {
                contained.push([*outer, *inner]);
            }
        }
    }
    contained
}

#[cfg(test)]
mod tests {
    use super::*;
    use OverlapEvidence::{EqualRequests, SameMinutes, SameSite};

    fn list_parts(letters: &str) -> Vec<EntryName> {
        Vec::from_iter(letters.chars().map(|letter| EntryName { tenant: TenantId::ouro(), name: letter.into() }))
    }

    /// Each letter is a part.
    #[track_caller]
    fn check(entries: &[&str], (first, second, evidence): (&str, &str, OverlapEvidence), expected: &[[usize; 2]]) {
        let mut holders: BTreeMap<EntryName, EntryPositions> = BTreeMap::new();
        for (at, letters) in entries.iter().enumerate() {
            for part in list_parts(letters) {
                holders.entry(part).or_default().insert(at);
            }
        }
        let pair = SuspectedPair {
            first: list_parts(first),
            second: list_parts(second),
            first_requests: 0,
            second_requests: 0,
            evidence: Some(evidence),
            counts: None,
        };
        assert_eq!(list_contained(&holders, &[pair]), expected);
    }

    #[test]
    fn an_entry_is_contained_only_with_all_its_parts() {
        check(&["a", "x"], ("a", "x", SameMinutes), &[[0, 1]]);
        check(&["ab", "x"], ("x", "a", EqualRequests), &[[0, 1]]);
        check(&["ab", "a", "x"], ("a", "x", SameMinutes), &[[0, 1], [0, 2], [1, 2]]);
        check(&["a", "b", "x"], ("x", "ab", EqualRequests), &[[2, 0], [2, 1]]);
        check(&["ab", "xy"], ("a", "x", EqualRequests), &[]);
        check(&["a", "x"], ("a", "x", SameSite), &[]);
    }
}
