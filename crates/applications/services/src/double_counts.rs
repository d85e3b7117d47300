//! Finds the entries of a project that may have the same requests, although their names differ.

use crate::declaration::RequestChoice;
use crate::error::ServiceError;
use crate::projects::{ProjectFigures, format_names};
use counts::figures::{FigureQuery, SourceTotal};
use model::TenantId;
use requests::{LINE_SOURCE, SourceKey, SourceSelection, is_proxy_metric};
use std::collections::BTreeSet;

/// An agent can name Traefik's lines after their backends. Those without one keep this application.
const TRAEFIK_APPLICATION: &str = "traefik";

/// A site or a service that has requests in a report.
pub struct ServingEntry {
    pub tenant: TenantId,
    pub name: String,
    pub is_service: bool,
}

/// An entry, with the tenant of its source and the logs and proxy's metrics there that tell of it.
struct ReportedEntry<'e> {
    entry: &'e ServingEntry,
    source_tenant: &'e TenantId,
    reporters: BTreeSet<String>,
}

impl ProjectFigures<'_> {
    /// Returns a sentence if two of a project's entries can have the same requests. `query` has the report's time.
    pub async fn doubt_sum(
        &self,
        project: &str,
        entries: &[ServingEntry],
        query: &FigureQuery,
    ) -> Result<Option<String>, ServiceError> {
        if entries.len() < 2 || entries.iter().all(|entry| entry.is_service) {
            return Ok(None);
        }

        let mut reported = Vec::new();
        for entry in entries {
            let choice = self.find_choice(entry);
            let source_tenant = choice.map_or(&entry.tenant, RequestChoice::tenant);
            let totals = self.read_source_totals(source_tenant, query).await?;
            let selection = choice.and_then(RequestChoice::to_selection);
            let reporters = list_reporters(entry, selection.as_ref(), &totals);
            reported.push(ReportedEntry { entry, source_tenant, reporters });
        }

        let names = list_doubted(&reported);
        if names.is_empty() {
            return Ok(None);
        }
        Ok(Some(format!(
            "{project} adds up the requests of {}. If one of them passes requests on to another, these count twice. \
             Declare services to choose.",
            format_names(&names)
        )))
    }

    fn find_choice(&self, entry: &ServingEntry) -> Option<&RequestChoice> {
        self.declarations.get(&entry.tenant)?.get(&entry.name)?.requests.as_ref()
    }
}

/// `selection` is that of a service. Any source of a site shows where the site is, whichever of them counts.
fn list_reporters(
    entry: &ServingEntry,
    selection: Option<&SourceSelection>,
    totals: &[SourceTotal],
) -> BTreeSet<String> {
    let mut sites = BTreeSet::new();
    if let Some(selection) = selection {
        sites.extend(totals.iter().filter(|total| selection.matches(&total.key)).map(|total| &total.site));
    } else if !entry.is_service {
        sites.insert(&entry.name);
    }
    let own = totals.iter().filter(|total| sites.contains(&total.site));
    own.filter_map(|total| find_reporter(&total.key)).map(str::to_owned).collect()
}

/// Names the log or the metric that has a source, if it can have several sites.
fn find_reporter(key: &SourceKey) -> Option<&str> {
    if key.source != LINE_SOURCE {
        return if is_proxy_metric(&key.source) { Some(&key.source) } else { None };
    }
    if !key.router.is_empty() && key.application == key.backend {
        return Some(TRAEFIK_APPLICATION);
    }
    Some(&key.application)
}

/// A proxy gives each request to one of its sites. Between two services, their authors have chosen.
fn list_doubted<'e>(all: &[ReportedEntry<'e>]) -> Vec<&'e String> {
    let mut names = Vec::new();
    for (at, one) in all.iter().enumerate() {
        let may_overlap = |other: &ReportedEntry<'_>| {
            let shares_proxy = one.source_tenant == other.source_tenant && !one.reporters.is_disjoint(&other.reporters);
            let are_services = one.entry.is_service && other.entry.is_service;
            !shares_proxy && !are_services
        };
        if all[..at].iter().chain(&all[at + 1..]).any(may_overlap) {
            names.push(&one.entry.name);
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn total(site: &str, application: &str, source: &str, backend: &str, router: &str) -> SourceTotal {
        let key = SourceKey { backend: backend.into(), router: router.into(), ..SourceKey::new(application, source) };
        SourceTotal { key, site: site.into(), figures: Default::default() }
    }

    #[test]
    fn the_sites_of_one_proxy_have_different_requests() {
        let metric = "haproxy_backend_http_responses_total";
        let totals = [
            total("shop", "haproxy", LINE_SOURCE, "shop", ""),
            total("blog", "haproxy", LINE_SOURCE, "blog", ""),
            total("blog", "blog", metric, "", ""),
            total("docs", "docs", metric, "", ""),
            total("wiki", "wiki@file", LINE_SOURCE, "wiki@file", "w@file"),
            total("mail", "traefik", LINE_SOURCE, "", "mail@file"),
            total("traefik", "traefik", LINE_SOURCE, "", ""),
            total("django", "django", "http_requests_total", "", ""),
            total("flask", "flask", "http_requests_total", "", ""),
        ];
        let of_shop =
            SourceSelection { source: LINE_SOURCE.into(), applications: Vec::new(), sites: vec!["shop".into()] };

        let tenant = TenantId::ouro();
        for (names, expected) in [
            ("shop blog", ""),
            ("blog docs", ""),
            ("wiki mail traefik", ""),
            ("service blog", ""),
            ("service django", "service django"),
            ("shop blog django", "shop blog django"),
            ("shop wiki", "shop wiki"),
            ("django flask", "django flask"),
        ] {
            let to_entry =
                |name: &str| ServingEntry { tenant: tenant.clone(), name: name.into(), is_service: name == "service" };
            let entries = Vec::from_iter(names.split(' ').map(to_entry));
            let mut reported = Vec::new();
            for entry in &entries {
                let reporters = list_reporters(entry, entry.is_service.then_some(&of_shop), &totals);
                reported.push(ReportedEntry { entry, source_tenant: &tenant, reporters });
            }
            assert_eq!(Vec::from_iter(list_doubted(&reported).into_iter().cloned()).join(" "), expected, "{names}");
        }
    }
}
