//! The short form of a tile, and the series that store it.

use crate::health::ApplicationHealth;
use crate::objectives::BurnVerdicts;
use crate::outages::OutageEvidence;
use crate::overview::{ApplicationReport, OverviewReport};
use model::Labels;
use model::health_series::{HEALTH_METRIC, INFO_METRIC};
use model::labels::METRIC_NAME;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use wire::discover::SERVICE_NAME;

/// Selects what [`ApplicationStatus::to_series`] returns. Distributors label all other series of these names.
pub const STATUS_SELECTOR: &str = r#"{__name__=~"ouro_application_health|ouro_application_info", ouro_pushed=""}"#;

const HEALTH_LABEL: &str = "health";
const BADGE_LABEL: &str = "badge";
const NAMESPACE_LABEL: &str = "namespace";

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ApplicationStatus {
    pub name: String,
    pub namespace: Option<String>,
    pub health: ApplicationHealth,
    pub badge: String,
    /// Series do not store these. They quote lines, which a retention or a delete request must be able to remove.
    pub details: Option<StatusDetails>,
}

/// Times are Unix seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct StatusDetails {
    /// Finds its lines, if it has recent ones.
    pub selector: Option<String>,
    /// The sentence of the tile.
    pub reason: Option<String>,
    /// The error on the tile, unless `reason` quotes it.
    pub cause: Option<String>,
    /// What the application would have to send for a verdict or a cause.
    pub hint: Option<String>,
    /// When the trouble began.
    pub since: Option<i64>,
    pub last_seen: i64,
    /// For a site: the application whose lines name it.
    pub proxy: Option<String>,
    /// Whether someone has declared it.
    pub is_service: bool,
    /// The declared service that takes on its trouble.
    pub part_of: Option<String>,
    /// Only a ruler gets it, in [`TenantStatus::outages`].
    #[serde(skip)]
    pub outage: OutageEvidence,
}

/// The applications of one tenant, the worst first.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct TenantStatus {
    pub applications: Vec<ApplicationStatus>,
    /// The names of those that are left out because the tenant has dismissed them.
    pub dismissed: BTreeSet<String>,
    /// `None` if the objectives were not read.
    pub burns: Option<BurnVerdicts>,
    /// The services that have an objective. `None` if they are unknown.
    #[serde(default)]
    pub objectives: Option<BTreeSet<String>>,
    /// Whether the history could not be read. Only failing applications are then listed, and the others are unknown.
    #[serde(default)]
    pub is_partial: bool,
    /// Whether the declared services are listed. If not, they are unknown.
    #[serde(default)]
    pub has_services: bool,
    /// By name, for those that may have an outage.
    #[serde(default)]
    pub outages: BTreeMap<String, OutageEvidence>,
}

impl TenantStatus {
    pub fn new(applications: Vec<ApplicationStatus>) -> TenantStatus {
        let mut outages = BTreeMap::new();
        for status in &applications {
            if let Some(details) = status.details.as_ref().filter(|details| details.outage != OutageEvidence::default())
            {
                outages.insert(status.name.clone(), details.outage.clone());
            }
        }
        TenantStatus { applications, outages, has_services: true, ..TenantStatus::default() }
    }
}

impl ApplicationHealth {
    const ALL: [ApplicationHealth; 5] = [Self::Failing, Self::Silent, Self::Slow, Self::Errors, Self::Ok];

    pub fn name(self) -> &'static str {
        match self {
            Self::Failing => "failing",
            Self::Silent => "silent",
            Self::Slow => "slow",
            Self::Errors => "errors",
            Self::Ok => "ok",
        }
    }

    /// Whether the tile is red.
    pub fn is_broken(self) -> bool {
        matches!(self, Self::Failing | Self::Silent)
    }
}

impl ApplicationStatus {
    /// Streams without a `service_name` can give two tiles one name. The worse one stands for both.
    pub fn list(overview: OverviewReport) -> Vec<ApplicationStatus> {
        let mut names = BTreeSet::new();
        let mut tiles = overview.applications;
        tiles.retain(|tile| names.insert(tile.name.clone()));
        tiles.into_iter().map(ApplicationStatus::from_tile).collect()
    }

    /// Whether it is `ok` only because nothing speaks against it. Nobody may be told that it is healthy.
    pub fn is_unknown(&self) -> bool {
        let has_evidence = matches!(self.badge.as_str(), "no errors now" | "running");
        let has_blind_spot = self.details.as_ref().is_some_and(|details| details.hint.is_some());
        self.health == ApplicationHealth::Ok && (has_blind_spot || !has_evidence)
    }

    fn from_tile(tile: ApplicationReport) -> ApplicationStatus {
        let details = StatusDetails {
            cause: describe_cause(&tile),
            hint: tile.blind_spot.map(|spot| spot.text.to_owned()),
            selector: if tile.has_lines { Some(tile.selector) } else { None },
            since: tile.finding.as_ref().map(|finding| finding.since),
            reason: tile.finding.map(|finding| finding.text).or(tile.doubt),
            last_seen: tile.last_seen,
            proxy: tile.proxy,
            is_service: tile.is_service,
            part_of: tile.part_of,
            outage: tile.outage,
        };
        ApplicationStatus {
            name: tile.name,
            namespace: tile.namespace,
            health: tile.health,
            badge: tile.badge.to_owned(),
            details: Some(details),
        }
    }

    /// Returns the series that have the value 1 while this status holds.
    pub fn to_series(&self) -> [Labels; 2] {
        let service = (SERVICE_NAME, self.name.as_str());
        let mut info = vec![(METRIC_NAME, INFO_METRIC), service, (BADGE_LABEL, &self.badge)];
        if let Some(namespace) = &self.namespace {
            info.push((NAMESPACE_LABEL, namespace));
        }
        let health = [(METRIC_NAME, HEALTH_METRIC), service, (HEALTH_LABEL, self.health.name())];
        [Labels::from_pairs(health), Labels::from_pairs(info)]
    }

    /// Reads the current series of one tenant. Of several states of an application, the worst counts.
    pub fn from_series(series: &[Labels]) -> Vec<ApplicationStatus> {
        let mut states = BTreeMap::new();
        let mut infos = BTreeMap::new();
        for labels in series {
            let Some(name) = labels.get(SERVICE_NAME) else { continue };
            let health = ApplicationHealth::ALL.into_iter().find(|health| health.name() == labels.value(HEALTH_LABEL));
            if labels.metric_name() == INFO_METRIC {
                infos.insert(name, labels);
            } else if let Some(health) = health {
                let worst = states.entry(name).or_insert(health);
                *worst = health.min(*worst);
            }
        }

        let mut all = Vec::new();
        for (name, health) in states {
            let info = |label| infos.get(name)?.get(label);
            all.push(ApplicationStatus {
                name: name.to_owned(),
                namespace: info(NAMESPACE_LABEL).map(str::to_owned),
                health,
                badge: info(BADGE_LABEL).unwrap_or(health.name()).to_owned(),
                details: None,
            });
        }
        all
    }
}

fn describe_cause(tile: &ApplicationReport) -> Option<String> {
    if !matches!(tile.health, ApplicationHealth::Failing | ApplicationHealth::Errors) {
        return None;
    }
    let error = tile.newest_error.as_ref()?;
    let reason = tile.finding.as_ref().map(|finding| &finding.text).or(tile.doubt.as_ref());
    if reason.is_some_and(|reason| reason.contains(&error.headline)) {
        return error.explanation.clone();
    }
    match &error.explanation {
        Some(explanation) => Some(format!("{} ({explanation})", error.headline)),
        None => Some(error.headline.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(health: ApplicationHealth, namespace: Option<&str>) -> ApplicationStatus {
        let namespace = namespace.map(str::to_owned);
        ApplicationStatus { name: "shop".into(), namespace, health, badge: "a badge".into(), details: None }
    }

    #[test]
    fn a_status_is_read_back_from_its_series() {
        for health in ApplicationHealth::ALL {
            for stored in [status(health, None), status(health, Some("events"))] {
                assert_eq!(ApplicationStatus::from_series(&stored.to_series()), [stored]);
            }
        }
    }

    #[test]
    fn the_worst_state_counts_and_foreign_series_do_not() {
        let mut series = vec![Labels::from_pairs([(METRIC_NAME, HEALTH_METRIC), (SERVICE_NAME, "x"), ("health", "?")])];
        for health in [ApplicationHealth::Ok, ApplicationHealth::Failing, ApplicationHealth::Slow] {
            series.extend(status(health, None).to_series());
        }
        assert_eq!(ApplicationStatus::from_series(&series), [status(ApplicationHealth::Failing, None)]);
    }
}
