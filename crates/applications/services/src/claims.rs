//! Gives the stored counts that several services of a report name to one of them: the narrower, or else the first.

use crate::declaration::RequestChoice;
use crate::request_amounts::{RequestAmounts, sum_days};
use model::TenantId;
use requests::SourceKey;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A service of a report that has requests. Other types refer to it by its position among all of them.
pub struct ReportedService {
    pub tenant: TenantId,
    pub name: String,
    pub choice: RequestChoice,
}

/// The month of a measured source of requests.
pub struct SourceDays {
    pub key: SourceKey,
    pub site: String,
    pub days: Vec<RequestAmounts>,
}

/// The sources of one tenant, and the services for which they count.
pub struct SourceClaims {
    pub sources: Vec<SourceDays>,
    /// The service of each source.
    owners: Vec<Option<usize>>,
    /// By service.
    claims: BTreeMap<usize, SourceClaim>,
    /// The positions of the sources of each site.
    sites: BTreeMap<String, Vec<usize>>,
}

struct SourceClaim {
    /// The positions of all that the service selects, in ascending order.
    sources: Vec<usize>,
    names_sites: bool,
}

/// What is left of a service's choice.
#[derive(Default)]
pub struct NarrowedChoice {
    /// `None` if other services have all its requests.
    pub choice: Option<RequestChoice>,
    /// The names whose requests other services have.
    pub claimed: Vec<String>,
    /// The names without requests.
    pub silent: Vec<String>,
    /// What `choice` still selects of the requests of other services, by day.
    pub taken: Vec<RequestAmounts>,
}

impl SourceClaim {
    /// A site is narrower than its proxy, even if the proxy has no other.
    fn is_narrower_than(&self, other: &SourceClaim) -> bool {
        (self.sources.len(), !self.names_sites) < (other.sources.len(), !other.names_sites)
            && self.sources.iter().all(|at| other.sources.binary_search(at).is_ok())
    }
}

impl SourceClaims {
    pub fn new(tenant: &TenantId, sources: Vec<SourceDays>, services: &[ReportedService]) -> SourceClaims {
        let mut claims = BTreeMap::new();
        let mut claimants: Vec<Vec<usize>> = vec![Vec::new(); sources.len()];
        for (service, ReportedService { choice, .. }) in services.iter().enumerate() {
            if choice.tenant() != tenant {
                continue;
            }
            let Some(selection) = choice.to_selection() else { continue };
            let selected = Vec::from_iter((0..sources.len()).filter(|at| selection.matches(&sources[*at].key)));
            for at in &selected {
                claimants[*at].push(service);
            }
            claims.insert(service, SourceClaim { sources: selected, names_sites: !selection.sites.is_empty() });
        }

        let mut compared = BTreeMap::new();
        let owners = Vec::from_iter(claimants.iter().map(|rivals| choose_owner(rivals, &claims, &mut compared)));
        let mut sites: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (at, source) in sources.iter().enumerate() {
            sites.entry(source.site.clone()).or_default().push(at);
        }
        SourceClaims { sources, owners, claims, sites }
    }

    /// Returns the positions of the sources that count for a service.
    pub fn list_owned(&self, service: usize) -> Vec<usize> {
        Vec::from_iter(self.list_selected(service).iter().copied().filter(|at| self.owners[*at] == Some(service)))
    }

    /// Returns the positions of the sources of a site that count for no service.
    pub fn list_unclaimed(&self, site: &str) -> Vec<usize> {
        Vec::from_iter(self.list_site(site).iter().copied().filter(|at| self.owners[*at].is_none()))
    }

    pub fn list_site(&self, site: &str) -> &[usize] {
        self.sites.get(site).map(Vec::as_slice).unwrap_or_default()
    }

    pub fn sum_sources(&self, positions: &[usize]) -> Vec<RequestAmounts> {
        sum_days(positions.iter().map(|at| &self.sources[*at].days))
    }

    /// Returns the positions of the sources that a service selects, whether they count for it or not.
    pub fn list_selected(&self, service: usize) -> &[usize] {
        self.claims.get(&service).map(|claim| claim.sources.as_slice()).unwrap_or_default()
    }

    /// Drops whole names where it can, because the availability is then that of the rest. `choice` is not a rule.
    pub fn narrow_choice(&self, service: usize, choice: &RequestChoice) -> NarrowedChoice {
        let mut narrowed = NarrowedChoice::default();
        let mut kept = Vec::new();
        let mut taken = Vec::new();
        for name in choice.names() {
            let selection = choice.with_names(vec![name.clone()]).to_selection().unwrap_or_default();
            let mut selected = self.list_selected(service).to_vec();
            selected.retain(|at| selection.matches(&self.sources[*at].key));

            if selected.is_empty() {
                narrowed.silent.push(name.clone());
            } else if selected.iter().all(|at| self.owners[*at] != Some(service)) {
                narrowed.claimed.push(name.clone());
                continue;
            }
            kept.push(name.clone());
            taken.extend(selected.into_iter().filter(|at| self.owners[*at] != Some(service)));
        }

        // A backend and its router select the same source.
        taken.sort_unstable();
        taken.dedup();
        narrowed.taken = self.sum_sources(&taken);
        if !kept.is_empty() {
            narrowed.choice = Some(choice.with_names(kept));
        }
        narrowed
    }
}

/// Returns the first of some services than which none of the others is narrower.
fn choose_owner(
    rivals: &[usize],
    claims: &BTreeMap<usize, SourceClaim>,
    compared: &mut BTreeMap<(usize, usize), bool>,
) -> Option<usize> {
    'rivals: for own in rivals {
        for other in rivals {
            if *compared.entry((*other, *own)).or_insert_with(|| claims[other].is_narrower_than(&claims[own])) {
                continue 'rivals;
            }
        }
        return Some(*own);
    }
    None
}

/// Returns the choices that get a series of a service's rule if they select it too: those with more labels, and earlier
/// ones with as many.
pub fn list_rule_rivals(service: usize, services: &[ReportedService]) -> Vec<&RequestChoice> {
    let RequestChoice::Rule { tenant, metric, labels, .. } = &services[service].choice else { return Vec::new() };
    let mut rivals = Vec::new();
    for (at, ReportedService { choice, .. }) in services.iter().enumerate() {
        let RequestChoice::Rule { metric: other_metric, labels: other_labels, .. } = choice else { continue };
        let comes_first = (Reverse(other_labels.len()), at) < (Reverse(labels.len()), service);
        if comes_first
            && choice.tenant() == tenant
            && other_metric == metric
            && labels.iter().all(|(name, value)| other_labels.get(name).is_none_or(|other| other == value))
        {
            rivals.push(choice);
        }
    }
    rivals
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::request_amounts::count_requests;
    use requests::LINE_SOURCE;
    use serde_json::{Value, from_value, json};

    pub fn lines(applications: &[&str], sites: &[&str]) -> Value {
        json!({"source": "lines", "tenant": "ouro", "applications": applications, "sites": sites})
    }

    /// Each is named after its position.
    pub fn list_services(choices: &[Value]) -> Vec<ReportedService> {
        Vec::from_iter(choices.iter().enumerate().map(|(at, choice)| ReportedService {
            tenant: TenantId::ouro(),
            name: at.to_string(),
            choice: from_value(choice.clone()).expect("a choice"),
        }))
    }

    pub fn logged(application: &str, backend: &str, requests: u64) -> SourceDays {
        SourceDays {
            key: SourceKey { backend: backend.into(), ..SourceKey::new(application, LINE_SOURCE) },
            site: if backend.is_empty() { application.into() } else { backend.into() },
            days: vec![RequestAmounts { requests, ..RequestAmounts::default() }],
        }
    }

    /// Compares, for each service, the names that are kept, claimed and silent, and the requests to subtract.
    fn check(choices: &[Value], expected: &[&str]) {
        let sources = vec![logged("proxy", "www", 600), logged("proxy", "wiki", 40), logged("proxy", "", 3)];
        let services = list_services(choices);
        let claims = SourceClaims::new(&TenantId::ouro(), sources, &services);

        let mut found = Vec::new();
        for (at, service) in services.iter().enumerate() {
            let NarrowedChoice { choice, claimed, silent, taken } = claims.narrow_choice(at, &service.choice);
            let kept = choice.map(|kept| kept.names().to_vec()).unwrap_or_default();
            let names = [kept, claimed, silent].map(|names| names.join(" "));
            found.push(format!("{}/{}", names.join("/"), count_requests(&taken)));
        }
        assert_eq!(found, expected, "{choices:?}");
    }

    #[test]
    fn a_source_counts_for_the_narrower_service_or_else_the_first() {
        let sites = |names: &[&str]| lines(&[], names);
        let proxy = || lines(&["proxy"], &[]);
        check(&[sites(&["www"]), sites(&["www"])], &["www///0", "/www//0"]);
        check(&[sites(&["www"]), proxy()], &["www///0", "proxy///600"]);
        check(&[proxy(), sites(&["www"])], &["proxy///600", "www///0"]);
        check(&[sites(&["www", "wiki", "wkii"]), sites(&["www"])], &["wiki wkii/www/wkii/0", "www///0"]);
        check(&[proxy(), sites(&["www", "wiki"]), sites(&["wiki"])], &["proxy///640", "www/wiki//0", "wiki///0"]);
    }

    #[test]
    fn a_series_of_a_rule_counts_for_the_service_with_more_labels() {
        let rule = |metric: &str, labels: Value| json!({"source": "rule", "tenant": "cdn", "metric": metric, "labels": labels});
        let services = list_services(&[
            rule("downloads", json!({})),
            rule("downloads", json!({"project": "six"})),
            rule("downloads", json!({"project": "numpy"})),
            rule("downloads", json!({"project": "six", "kind": "wheel"})),
            rule("downloads", json!({"kind": "source"})),
            rule("uploads", json!({"project": "six"})),
        ]);
        let expected: [&[usize]; 6] = [&[1, 2, 3, 4], &[3], &[], &[], &[1, 2], &[]];
        for (at, rivals) in expected.into_iter().enumerate() {
            let rivals = Vec::from_iter(rivals.iter().map(|rival| &services[*rival].choice));
            assert_eq!(list_rule_rivals(at, &services), rivals, "{at}");
        }
    }
}
