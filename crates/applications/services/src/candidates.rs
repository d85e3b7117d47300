//! Lists the sources of a tenant side by side, and proposes a service for each site.

use crate::declaration::{MAX_NAMES, ProbeChoice, RequestChoice, ServiceDeclaration};
use crate::directory::ServiceDirectory;
use crate::double_counts::TRAEFIK_APPLICATION;
use crate::error::ServiceError;
use crate::recent_days::RecentDays;
use crate::resources::ResourceCandidate;
use counts::figures::{FigureGrid, FigureQuery, SelectedHours, SourceTotal, TenantFigures};
use model::TenantId;
use model::clock::unix_millis;
use requests::{FORMER_SOURCE, HourMinutes, LINE_SOURCE, SPAN_SOURCE, SourceHour, UNTRUSTED_ADVICE, choose_account};
use requests::{SourceKey, is_proxy_metric};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{ReadAccess, TenantAccess};

/// Each takes a query.
const MAX_RULES: usize = 20;
/// More than a tenant can have services.
const MAX_SITES: usize = 300;

#[derive(Serialize)]
pub struct TenantCandidates {
    tenant: TenantId,
    /// The busiest first.
    sites: Vec<SiteCandidates>,
    probes: Vec<ProbeCandidate>,
    resources: Vec<ResourceCandidate>,
}

/// Sources that seem to tell of the same requests.
#[derive(Serialize)]
struct SiteCandidates {
    name: String,
    /// The preferred first.
    sources: Vec<RequestCandidate>,
    /// The logs and metrics of proxies that have it. Two sites of one proxy have different requests.
    proxies: BTreeSet<String>,
    /// What Ouro would declare. Exact rules have none, because they may count anything.
    proposal: Option<ServiceDeclaration>,
}

#[derive(Serialize)]
struct RequestCandidate {
    choice: RequestChoice,
    #[serde(flatten)]
    days: RecentDays,
    problem: Option<&'static str>,
    /// Of both days.
    #[serde(skip)]
    account: SourceHour,
}

#[derive(Serialize)]
struct ProbeCandidate {
    /// That of the application.
    name: String,
    choice: ProbeChoice,
    #[serde(flatten)]
    days: RecentDays,
}

impl ServiceDirectory {
    pub async fn list_candidates(&self, admitted: &TenantAccess<ReadAccess>) -> Result<TenantCandidates, ServiceError> {
        let tenant = admitted.tenant();
        let query = RecentDays::query();
        let totals = self.counts.read_source_totals(admitted, &query).await?;
        let (probes, mut totals): (Vec<_>, Vec<_>) = totals.into_iter().partition(|total| total.key.is_probe());
        totals.retain(|total| total.key.source != FORMER_SOURCE);
        keep_busiest_sites(&mut totals);
        let probes = Vec::from_iter(probes.into_iter().take(MAX_SITES).map(|total| ProbeCandidate::new(tenant, total)));

        // The figures of several keys are not the sum of their own, so each choice is read as a service would be.
        let choices = list_choices(tenant, &totals);
        let selections = Vec::from_iter(choices.iter().filter_map(|(_, choice)| choice.to_selection()));
        let (_, all_hours) = self.counts.read_selected_hours(admitted, &query, selections).await?;
        let mut by_site: BTreeMap<String, Vec<RequestCandidate>> = BTreeMap::new();
        for ((site, choice), hours) in choices.into_iter().zip(all_hours) {
            by_site.entry(site).or_default().push(self.build_candidate(choice, &query, hours)?);
        }

        let mut sites =
            Vec::from_iter(by_site.into_iter().map(|(name, sources)| SiteCandidates::new(name, sources, &probes)));
        for site in &mut sites {
            let own = totals.iter().filter(|total| total.site == site.name);
            site.proxies.extend(own.filter_map(|total| name_proxy(&total.key)).map(str::to_owned));
        }
        sites.extend(self.list_rules(tenant, &query).await?);
        sites.sort_by_key(|site| Reverse(site.sources.iter().map(|one| one.days.total().requests).max()));
        let resources = self.list_resource_candidates(admitted).await?;
        Ok(TenantCandidates { tenant: tenant.clone(), sites, probes, resources })
    }

    async fn list_rules(&self, tenant: &TenantId, query: &FigureQuery) -> Result<Vec<SiteCandidates>, ServiceError> {
        let counts = self.counts.querier.last_catalog().tenant_counts(tenant).cloned().unwrap_or_default();
        let outputs = counts.rules.values().flat_map(|rule| &rule.outputs);
        let counting = outputs.filter(|output| output.expr.contains("count_over_time"));
        let metrics = BTreeSet::from_iter(counting.map(|output| output.record.clone()));

        let mut sites = Vec::new();
        for metric in metrics.into_iter().take(MAX_RULES) {
            let choice = RequestChoice::Rule {
                tenant: tenant.clone(),
                metric: metric.clone(),
                labels: BTreeMap::new(),
                bytes_metric: None,
            };
            let mut hours = SelectedHours::new();
            self.add_rule_hours(
                &choice,
                FigureGrid::new(query, unix_millis())?,
                &mut hours,
                &mut TenantFigures::default(),
            )
            .await?;
            sites.push(SiteCandidates {
                name: metric,
                sources: vec![self.build_candidate(choice, query, hours)?],
                proxies: BTreeSet::new(),
                proposal: None,
            });
        }
        Ok(sites)
    }

    fn build_candidate(
        &self,
        choice: RequestChoice,
        query: &FigureQuery,
        hours: SelectedHours,
    ) -> Result<RequestCandidate, ServiceError> {
        let mut account = SourceHour::default();
        for hour in hours.values() {
            account.add(&SourceHour { minutes: HourMinutes::default(), ..hour.requests });
        }
        let days = RecentDays::new(&self.add_up("", Some(&choice), FigureGrid::new(query, unix_millis())?, hours)?);
        let problem = if account.is_untrusted { Some(UNTRUSTED_ADVICE) } else { None };
        Ok(RequestCandidate { choice, days, problem, account })
    }
}

/// Returns the application of a proxy's log, or the name of its metric.
fn name_proxy(key: &SourceKey) -> Option<&str> {
    if is_proxy_metric(&key.source) {
        return Some(&key.source);
    }
    if key.source != LINE_SOURCE || !key.is_of_proxy() {
        return None;
    }
    Some(if key.is_named_after_backend() { TRAEFIK_APPLICATION } else { &key.application })
}

fn keep_busiest_sites(totals: &mut Vec<SourceTotal>) {
    let mut requests: BTreeMap<String, u64> = BTreeMap::new();
    for total in totals.iter() {
        *requests.entry(total.site.clone()).or_default() += total.figures.total.requests;
    }
    let mut sites = Vec::from_iter(requests);
    sites.sort_by_key(|(_, requests)| Reverse(*requests));
    let kept = BTreeSet::from_iter(sites.into_iter().take(MAX_SITES).map(|(site, _)| site));
    totals.retain(|total| kept.contains(&total.site));
}

/// Returns a choice for each account of each site, the preferred first.
fn list_choices(tenant: &TenantId, totals: &[SourceTotal]) -> Vec<(String, RequestChoice)> {
    let mut accounts: BTreeMap<_, Vec<&SourceTotal>> = BTreeMap::new();
    for total in totals {
        let SourceTotal { key, site, .. } = total;
        let application = if key.is_of_proxy() { "" } else { &key.application };
        // A declared source stays chosen while the program is down, so that of its proxy comes first.
        accounts.entry((site, !key.is_in_front(), key.rank(), application)).or_default().push(total);
    }

    let mut choices = Vec::new();
    for ((site, ..), account) in accounts {
        let key = &account[0].key;
        // Its lines would include those of the sites, and the rest are requests for no site.
        let is_proxy = |other: &SourceTotal| other.key.is_of_proxy() && other.key.application == key.application;
        if key.source == LINE_SOURCE && !key.is_of_proxy() && totals.iter().any(is_proxy) {
            continue;
        }

        let tenant = tenant.clone();
        let applications = vec![key.application.clone()];
        let choice = match key.source.as_str() {
            LINE_SOURCE if key.is_of_proxy() => {
                RequestChoice::Lines { tenant, applications: Vec::new(), sites: list_sites(&account) }
            }
            LINE_SOURCE => RequestChoice::Lines { tenant, applications, sites: Vec::new() },
            SPAN_SOURCE => RequestChoice::Spans { tenant, applications, has_known_weights: false },
            metric => RequestChoice::Metric { tenant, metric: metric.to_owned(), applications },
        };
        choices.push((site.clone(), choice));
    }
    choices
}

/// Prefers routers, because Traefik names no backend while a site has none.
fn list_sites(account: &[&SourceTotal]) -> Vec<String> {
    let names =
        account.iter().map(|SourceTotal { key, .. }| if key.router.is_empty() { &key.backend } else { &key.router });
    let mut names = Vec::from_iter(names.cloned());
    names.sort();
    names.dedup();
    if names.len() > MAX_NAMES {
        let backends = account.iter().map(|total| total.key.backend.clone()).filter(|backend| !backend.is_empty());
        return BTreeSet::from_iter(backends).into_iter().take(MAX_NAMES).collect();
    }
    names
}

impl SiteCandidates {
    fn new(name: String, sources: Vec<RequestCandidate>, probes: &[ProbeCandidate]) -> SiteCandidates {
        let requests = choose_account(sources.iter().map(|source| (&source.choice, &source.account))).cloned();
        let probe = probes.iter().find(|probe| probe.name == name).map(|probe| probe.choice.clone());
        let proposal = Some(ServiceDeclaration { requests, probe, resources: None });
        SiteCandidates { name, sources, proxies: BTreeSet::new(), proposal }
    }
}

impl ProbeCandidate {
    fn new(tenant: &TenantId, SourceTotal { key, figures, .. }: SourceTotal) -> ProbeCandidate {
        let mut choice = ProbeChoice { tenant: tenant.clone(), applications: Vec::new(), targets: vec![key.backend] };
        if choice.targets[0].is_empty() {
            choice.targets.clear();
            choice.applications.push(key.application.clone());
        }
        ProbeCandidate { name: key.application, choice, days: RecentDays::new(&figures) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use counts::figures::ApplicationFigures;
    use serde_json::json;

    fn total(site: &str, application: &str, source: &str, backend: &str, router: &str) -> SourceTotal {
        let key = SourceKey { backend: backend.into(), router: router.into(), ..SourceKey::new(application, source) };
        SourceTotal { key, site: site.into(), figures: ApplicationFigures::default() }
    }

    #[test]
    fn a_proxy_is_offered_for_each_of_its_sites() {
        let metric = "traefik_service_request_duration_seconds";
        let totals = [
            total("shop", "shop", metric, "", ""),
            total("shop", "shop", LINE_SOURCE, "", ""),
            total("shop", "traefik", LINE_SOURCE, "shop@file", "www@file"),
            total("shop", "traefik", LINE_SOURCE, "", "www@file"),
            total("traefik", "traefik", LINE_SOURCE, "", ""),
        ];
        let expected = json!([
            ["shop", {"source": "lines", "tenant": "ouro", "sites": ["www@file"]}],
            ["shop", {"source": "metric", "tenant": "ouro", "metric": metric, "applications": ["shop"]}],
            ["shop", {"source": "lines", "tenant": "ouro", "applications": ["shop"]}],
        ]);
        assert_eq!(json!(list_choices(&TenantId::ouro(), &totals)), expected);
        let proxies = totals.each_ref().map(|total| name_proxy(&total.key));
        assert_eq!(proxies, [Some(metric), None, Some("traefik"), Some("traefik"), None]);
    }
}
