//! The sites and services that have requests in a report, and where these were recorded.

use super::evidence::RequestHour;
use crate::claims::SourceClaims;
use crate::declaration::RequestChoice;
use crate::error::ServiceError;
use crate::projects::{ProjectFigures, format_names};
use crate::request_amounts::{RequestAmounts, count_requests};
use counts::figures::{FigureQuery, TenantFigures};
use model::TenantId;
use requests::{LINE_SOURCE, SourceKey, is_proxy_metric};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// An agent can name Traefik's lines after their backends. Those without one keep this application.
pub(crate) const TRAEFIK_APPLICATION: &str = "traefik";

/// A site or a service of a report.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EntryName {
    pub tenant: TenantId,
    pub name: String,
}

/// What records each of its requests once, so that its entries can be added up.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RecordOrigin {
    /// By its application.
    Log(String),
    ProxyMetric(String),
    /// A source and its application.
    Application(String, String),
    Rule(String),
}

#[derive(Clone)]
pub(super) enum EntrySources {
    /// Positions in the [`SourceClaims`] of the source's tenant.
    Measured(Vec<usize>),
    /// The position of the service.
    Rule(usize),
}

#[derive(Clone)]
pub struct CountedEntry {
    pub(super) name: EntryName,
    /// Its name in the tenant's figures. A site that two proxies name has an entry for each.
    pub(super) application: String,
    pub(super) days: Vec<RequestAmounts>,
    /// Empty if it is not compared.
    pub(super) hours: Vec<RequestHour>,

    pub(super) source_tenant: TenantId,
    pub(super) sources: EntrySources,
    pub(super) origin: RecordOrigin,
    /// The sites that it counts, or the streams of its rule.
    pub(super) sites: BTreeSet<String>,
    /// All that tell of these sites, whether they count or not.
    pub(super) reporters: BTreeSet<RecordOrigin>,
}

/// `shop of team, wiki of team and 3 more`
pub fn describe_entries(entries: &[EntryName]) -> String {
    let names = Vec::from_iter(entries.iter().map(|EntryName { tenant, name }| format!("{name} of {tenant}")));
    format_names(&Vec::from_iter(&names))
}

impl RecordOrigin {
    pub(super) fn of_source(key: &SourceKey) -> RecordOrigin {
        if is_proxy_metric(&key.source) {
            return RecordOrigin::ProxyMetric(key.source.clone());
        }
        if key.source != LINE_SOURCE {
            return RecordOrigin::Application(key.source.clone(), key.application.clone());
        }
        if key.is_named_after_backend() {
            return RecordOrigin::Log(TRAEFIK_APPLICATION.to_owned());
        }
        RecordOrigin::Log(key.application.clone())
    }
}

impl ProjectFigures<'_> {
    /// `figures` are those that [`Self::read_tenant`] has returned for `query`.
    pub async fn list_entries(
        &self,
        tenant: &TenantId,
        figures: &TenantFigures,
        query: &FigureQuery,
    ) -> Result<Vec<CountedEntry>, ServiceError> {
        let mut services = BTreeMap::new();
        for (at, service) in self.services.iter().enumerate() {
            if service.tenant == *tenant {
                services.insert(&service.name, at);
            }
        }

        let mut entries = Vec::new();
        for (name, own) in &figures.applications {
            if own.total.requests == 0 {
                continue;
            }
            let days = Vec::from_iter(own.steps.iter().map(RequestAmounts::of_period));
            let mut entry = CountedEntry::new(tenant, name, days);
            let Some(&service) = services.get(name) else {
                let claims = self.read_claims(tenant, query).await?;
                entries.extend(entry.locate(&claims, &claims.list_unclaimed(name), false));
                continue;
            };

            let choice = &self.services[service].choice;
            entry.source_tenant = choice.tenant().clone();
            if let RequestChoice::Rule { metric, .. } = choice {
                entry.sources = EntrySources::Rule(service);
                entry.origin = RecordOrigin::Rule(metric.clone());
                entry.sites = self.list_rule_selectors(choice.tenant(), metric);
                entries.push(entry);
            } else {
                let claims = self.read_claims(choice.tenant(), query).await?;
                entries.extend(entry.locate(&claims, &claims.list_owned(service), true));
            }
        }
        Ok(entries)
    }

    /// Two rules with the same selector of streams may count the same lines. Their samples have no minutes to show it.
    fn list_rule_selectors(&self, tenant: &TenantId, metric: &str) -> BTreeSet<String> {
        let counts = self.directory.counts.querier.last_catalog().tenant_counts(tenant).cloned().unwrap_or_default();
        let mut selectors = BTreeSet::new();
        for output in counts.rules.values().flat_map(|rule| &rule.outputs).filter(|output| output.record == metric) {
            if let Some(start) = output.expr.find('{')
                && let Some(length) = output.expr[start..].find('}')
            {
                selectors.insert(output.expr[start..=start + length].to_owned());
            }
        }
        selectors
    }
}

impl CountedEntry {
    /// Has no sources yet.
    pub(super) fn new(tenant: &TenantId, name: &str, days: Vec<RequestAmounts>) -> CountedEntry {
        CountedEntry {
            name: EntryName { tenant: tenant.clone(), name: name.to_owned() },
            application: name.to_owned(),
            days,
            hours: Vec::new(),
            source_tenant: tenant.clone(),
            sources: EntrySources::Measured(Vec::new()),
            origin: RecordOrigin::Log(name.to_owned()),
            sites: BTreeSet::new(),
            reporters: BTreeSet::new(),
        }
    }

    /// Gives it the sources at some positions. The figures add up the logs of several proxies, which may be a chain, so
    /// each of these becomes an entry.
    pub(super) fn locate(self, claims: &SourceClaims, positions: &[usize], is_service: bool) -> Vec<CountedEntry> {
        let mut origins: BTreeMap<RecordOrigin, Vec<usize>> = BTreeMap::new();
        for at in positions {
            origins.entry(RecordOrigin::of_source(&claims.sources[*at].key)).or_default().push(*at);
        }

        let has_backend = |own: &[usize]| own.iter().any(|at| !claims.sources[*at].key.backend.is_empty());
        let proxies = Vec::from_iter(origins.iter().filter(|(_, own)| has_backend(own)));
        if proxies.len() > 1 {
            let mut parts = Vec::new();
            for (number, (origin, own)) in proxies.into_iter().enumerate() {
                let mut part = CountedEntry { days: claims.sum_sources(own), ..self.clone() };
                part.name.name = match origin {
                    // The author may have no right to learn the applications of another tenant.
                    RecordOrigin::Log(log) if self.source_tenant == self.name.tenant => {
                        format!("{} (log of {log})", self.application)
                    }
                    _ => format!("{} (log {})", self.application, number + 1),
                };
                parts.push(part.with_sources(claims, origin, own));
            }
            return parts;
        }

        // A service adds up its sources. A site counts one account of its requests, which has about their number.
        let requests = count_requests(&self.days);
        let nearest = origins.iter().min_by_key(|(_, own)| count_requests(&claims.sum_sources(own)).abs_diff(requests));
        let Some((origin, own)) = nearest else { return vec![self] };
        vec![self.with_sources(claims, origin, if is_service { positions } else { own.as_slice() })]
    }

    pub(super) fn with_sources(
        mut self,
        claims: &SourceClaims,
        origin: &RecordOrigin,
        positions: &[usize],
    ) -> CountedEntry {
        self.sources = EntrySources::Measured(positions.to_vec());
        self.origin = origin.clone();
        self.sites = BTreeSet::from_iter(positions.iter().map(|at| claims.sources[*at].site.clone()));
        for site in &self.sites {
            let keys = claims.list_site(site).iter().map(|at| &claims.sources[*at].key);
            self.reporters.extend(keys.map(RecordOrigin::of_source));
        }
        self
    }

    pub(super) fn has_origin_of(&self, other: &CountedEntry) -> bool {
        self.origin == other.origin && self.source_tenant == other.source_tenant
    }
}
