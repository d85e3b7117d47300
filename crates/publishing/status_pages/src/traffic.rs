//! Adds up the traffic of a page's entries. Where one has all requests of another, these count once.
//!
//! Names show that at once. For other entries, `services` compares the hours as it does for a report.

use counts::figures::SourceTotal;
use model::TenantId;
use serde::{Deserialize, Serialize};
use services::RequestChoice;
use std::collections::{BTreeMap, BTreeSet};

/// Which requests an entry counts.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrafficOrigin {
    /// Lines, metrics and spans of the same names tell of the same requests.
    Measured {
        tenant: TenantId,
        chosen: TrafficNames,
        /// The proxies and backends at which the chosen sites were seen. They can have further requests.
        found: Option<TrafficNames>,
    },
    Rule {
        tenant: TenantId,
        metric: String,
        labels: BTreeMap<String, String>,
    },
}

/// An empty list stands for all.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct TrafficNames {
    applications: BTreeSet<String>,
    sites: BTreeSet<String>,
}

/// For each entry, the positions of those that have all its requests, or whose requests it has all.
pub struct TrafficOverlaps(Vec<Vec<usize>>);

impl TrafficOrigin {
    pub fn of_service(choice: &RequestChoice) -> TrafficOrigin {
        let tenant = choice.tenant().clone();
        let chosen = match choice {
            RequestChoice::Lines { applications, sites, .. } => TrafficNames::new(applications, sites),
            RequestChoice::Metric { applications, .. } | RequestChoice::Spans { applications, .. } => {
                TrafficNames::new(applications, &[])
            }
            RequestChoice::Rule { metric, labels, .. } => {
                return TrafficOrigin::Rule { tenant, metric: metric.clone(), labels: labels.clone() };
            }
        };
        TrafficOrigin::Measured { tenant, chosen, found: None }
    }

    /// For a name without a declaration. With a `proxy`, it is that of a site.
    pub fn of_application(tenant: &TenantId, name: &str, proxy: Option<&str>) -> TrafficOrigin {
        let names = [name.to_owned()];
        let chosen = match proxy {
            Some(proxy) => TrafficNames::new(&[proxy.to_owned()], &names),
            None => TrafficNames::new(&names, &[]),
        };
        TrafficOrigin::Measured { tenant: tenant.clone(), chosen, found: None }
    }

    /// `sources` are the lines that its sites select.
    pub fn set_found_sources(&mut self, sources: &[SourceTotal]) {
        let TrafficOrigin::Measured { found, .. } = self else { return };
        for SourceTotal { key, site, .. } in sources {
            let names = found.get_or_insert_default();
            names.applications.insert(key.application.clone());
            // Only the backend still has its provider.
            names.sites.insert(if key.backend.is_empty() { site.clone() } else { key.backend.clone() });
        }
    }

    fn contains(&self, other: &TrafficOrigin) -> bool {
        match (self, other) {
            (Self::Measured { tenant, chosen, .. }, Self::Measured { tenant: other_tenant, chosen: names, found }) => {
                tenant == other_tenant && [names].into_iter().chain(found).any(|names| chosen.contains(names))
            }
            (
                Self::Rule { tenant, metric, labels },
                Self::Rule { tenant: other_tenant, metric: other_metric, labels: other_labels },
            ) => {
                let has_labels = labels.iter().all(|(name, value)| other_labels.get(name) == Some(value));
                tenant == other_tenant && metric == other_metric && has_labels
            }
            _ => false,
        }
    }
}

impl TrafficNames {
    fn new(applications: &[String], sites: &[String]) -> TrafficNames {
        TrafficNames { applications: applications.iter().cloned().collect(), sites: sites.iter().cloned().collect() }
    }

    fn contains(&self, other: &TrafficNames) -> bool {
        // A proxy's metrics, and the program behind it, are an application with the name of the site.
        if self.sites.is_empty() && has_sites(&self.applications, &other.sites) {
            return true;
        }
        if other.sites.is_empty() && has_sites(&self.sites, &other.applications) {
            return true;
        }

        let has_applications = !other.applications.is_empty() && other.applications.is_subset(&self.applications);
        (self.applications.is_empty() || has_applications)
            && (self.sites.is_empty() || has_sites(&self.sites, &other.sites))
    }
}

/// Whether `wanted` has some sites, and each is among `names`.
fn has_sites(names: &BTreeSet<String>, wanted: &BTreeSet<String>) -> bool {
    !wanted.is_empty() && wanted.iter().all(|site| names.iter().any(|name| is_same_site(name, site)))
}

/// `shop` is `shop@file`, but `shop@docker` is another site than that.
fn is_same_site(one: &str, other: &str) -> bool {
    let rest = one.strip_prefix(other).or(other.strip_prefix(one));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('@'))
}

impl TrafficOverlaps {
    /// An entry without an origin overlaps no other.
    pub fn find(origins: &[Option<&TrafficOrigin>]) -> TrafficOverlaps {
        let mut overlaps = TrafficOverlaps(vec![Vec::new(); origins.len()]);
        for (at, one) in origins.iter().enumerate() {
            for (earlier, other) in origins[..at].iter().enumerate() {
                if one.zip(*other).is_some_and(|(one, other)| one.contains(other) || other.contains(one)) {
                    overlaps.insert(at, earlier);
                }
            }
        }
        overlaps
    }

    /// Takes the positions of two entries, of which one has all requests of the other.
    pub fn insert(&mut self, one: usize, other: usize) {
        if one != other {
            self.0[one].push(other);
            self.0[other].push(one);
        }
    }

    /// `amounts` has one for each entry. Returns `None` if none is known.
    ///
    /// Of two entries that overlap, the greater counts. That is the containing one, unless its source has a gap.
    pub fn add_up(&self, amounts: &[Option<u64>]) -> Option<f64> {
        let mut sum = None;
        for (at, others) in self.0.iter().enumerate() {
            let Some(amount) = amounts[at] else { continue };
            if others.iter().all(|other| (amounts[*other], *other) < (Some(amount), at)) {
                *sum.get_or_insert(0.0) += amount as f64;
            }
        }
        sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, from_value, json};

    fn service(mut choice: Value) -> TrafficOrigin {
        choice["tenant"] = json!("edge");
        TrafficOrigin::of_service(&from_value(choice).expect("a choice"))
    }

    fn lines(applications: &[&str], sites: &[&str]) -> TrafficOrigin {
        service(json!({"source": "lines", "applications": applications, "sites": sites}))
    }

    fn downloads(labels: Value) -> TrafficOrigin {
        service(json!({"source": "rule", "metric": "downloads", "labels": labels}))
    }

    fn undeclared(tenant: &str, name: &str, proxy: Option<&str>) -> TrafficOrigin {
        TrafficOrigin::of_application(&TenantId::new(tenant).expect("a name"), name, proxy)
    }

    /// A service of a router, which `traefik` passes to `shop@file`.
    fn routed(router: &str) -> TrafficOrigin {
        let mut source = SourceTotal { key: Default::default(), site: "shop".into(), figures: Default::default() };
        source.key.application = "traefik".into();
        source.key.backend = "shop@file".into();
        let mut origin = lines(&[], &[router]);
        origin.set_found_sources(&[source]);
        origin
    }

    #[test]
    fn contained_requests_count_once() {
        let metric = service(json!({"source": "metric", "metric": "http_requests_total", "applications": ["shop"]}));
        let site = |name| undeclared("edge", name, Some("traefik"));
        let cases = [
            (lines(&["shop"], &[]), lines(&["shop"], &[]), true),
            (lines(&["shop", "store"], &[]), undeclared("edge", "shop", None), true),
            (metric.clone(), undeclared("edge", "shop", None), true),
            (metric, lines(&[], &["shop@file"]), true),
            (lines(&["traefik"], &[]), lines(&["traefik"], &["www"]), true),
            (lines(&["traefik"], &[]), routed("www@file"), true),
            (lines(&[], &["shop@file", "wiki@file"]), site("shop"), true),
            (undeclared("edge", "traefik", None), site("shop"), true),
            (site("shop"), routed("www@file"), true),
            (downloads(json!({})), downloads(json!({"package": "numpy"})), true),
            (undeclared("edge", "shop", None), undeclared("team", "shop", None), false),
            (undeclared("edge", "haproxy", None), routed("www@file"), false),
            (site("shop"), site("shop-2"), false),
            (routed("www@file"), routed("api@file"), false),
            (lines(&[], &["shop@file"]), lines(&[], &["shop@docker"]), false),
            (downloads(json!({"package": "boto3"})), downloads(json!({"package": "numpy"})), false),
        ];
        for (case, (one, other, counts_once)) in cases.iter().enumerate() {
            for origins in [[Some(one), Some(other)], [Some(other), Some(one)]] {
                let sum = TrafficOverlaps::find(&origins).add_up(&[Some(9), Some(9)]);
                assert_eq!(sum, Some(if *counts_once { 9.0 } else { 18.0 }), "case {case}");
            }
        }
    }

    #[test]
    fn sites_count_where_their_proxy_has_no_figures() {
        let proxy = undeclared("edge", "traefik", None);
        let [shop, wiki] = ["shop", "wiki"].map(|name| undeclared("edge", name, Some("traefik")));
        let overlaps = TrafficOverlaps::find(&[Some(&shop), Some(&proxy), Some(&wiki), None]);
        for (amounts, expected) in [
            ([Some(5), Some(9), Some(3), Some(100)], Some(109.0)),
            ([Some(5), None, Some(3), None], Some(8.0)),
            ([Some(5), Some(0), Some(3), None], Some(8.0)),
            ([None; 4], None),
        ] {
            assert_eq!(overlaps.add_up(&amounts), expected, "{amounts:?}");
        }
    }
}
