//! The core hours and memory hours of services, and of the tenants of a report.

pub(crate) mod periods;

use crate::declaration::{ResourceChoice, ServiceDeclarations};
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use crate::recent_days::RecentDays;
use counts::figures::{FigureQuery, HOUR_MS, TenantFigures, TenantResources};
use model::TenantId;
use model::clock::unix_millis;
use requests::{ResourceKey, ResourceKind};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{ReadAccess, TenantAccess};

const GIB_BYTES: f64 = (1u64 << 30) as f64;
const MAX_CANDIDATES: usize = 1000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ResourceFigures {
    /// `None` is unknown.
    pub core_hours: Option<f64>,
    pub memory_gib_hours: Option<f64>,
    /// The share of the elapsed time that was measured, as the mean of its namespaces and hosts.
    pub coverage: f64,
    /// The number of these.
    #[serde(skip)]
    pub parts: usize,
}

#[derive(Default, Serialize)]
pub(crate) struct RecentResources {
    yesterday: ResourceFigures,
    today: ResourceFigures,
}

#[derive(Serialize)]
pub(crate) struct ResourceCandidate {
    name: String,
    choice: ResourceChoice,
    #[serde(flatten)]
    days: RecentResources,
}

/// What the services of all tenants of one report have chosen.
pub struct ProjectResources<'d> {
    directory: &'d ServiceDirectory,
    tenants: Vec<TenantId>,
    choices: Vec<ChosenResources>,
}

struct ChosenResources {
    tenant: TenantId,
    service: String,
    choice: ResourceChoice,
}

/// No namespace or host of a source is in the figures of two tenants.
#[derive(Default)]
pub struct DividedResources {
    pub figures: BTreeMap<TenantId, ResourceFigures>,
    /// How complete the figures of each source are.
    pub limits: BTreeMap<TenantId, TenantFigures>,
    /// Sentences for the author of the report.
    pub doubts: Vec<String>,
}

type ResourceSources = BTreeMap<TenantId, TenantResources>;

struct ResourceDivision<'s> {
    sources: &'s ResourceSources,
    /// Each namespace and host that is counted, with the tenants in which it is.
    counted: BTreeMap<&'s ResourceKey, BTreeSet<&'s TenantId>>,
    divided: DividedResources,
}

impl ResourceFigures {
    pub fn is_known(&self) -> bool {
        self.core_hours.is_some() || self.memory_gib_hours.is_some()
    }

    pub fn add(&mut self, other: &ResourceFigures) {
        for (own, more) in
            [(&mut self.core_hours, other.core_hours), (&mut self.memory_gib_hours, other.memory_gib_hours)]
        {
            if let Some(more) = more {
                *own.get_or_insert(0.0) += more;
            }
        }
        if other.parts > 0 {
            self.parts += other.parts;
            self.coverage += (other.coverage - self.coverage) * other.parts as f64 / self.parts as f64;
        }
    }

    /// `key` must be one of the source's.
    fn of_key(source: &TenantResources, key: &ResourceKey, step: usize) -> ResourceFigures {
        let used = source.steps.by_key[key][step];
        let own_ms = [used.cpu.measured_ms, used.memory.measured_ms];
        // While other namespaces report, a silent one has no pods. A silent host may well be running.
        let both_ms = match key.kind {
            ResourceKind::Namespace => source.steps.reported_ms[&(key.kind, key.cluster.clone())][step],
            ResourceKind::Host => own_ms,
        };
        let of_known = both_ms.into_iter().zip(own_ms).filter(|(_, own_ms)| *own_ms > 0.0);
        let Some(measured_ms) = of_known.map(|(time_ms, _)| time_ms).reduce(f64::min) else {
            return ResourceFigures::default();
        };
        let TenantFigures { start_ms, step_ms, .. } = source.limits;
        let elapsed_ms = (unix_millis() - start_ms - step as i64 * step_ms).clamp(1, step_ms);
        ResourceFigures {
            core_hours: (used.cpu.measured_ms > 0.0).then_some(used.cpu.used / HOUR_MS as f64),
            memory_gib_hours: (used.memory.measured_ms > 0.0).then_some(used.memory.used / GIB_BYTES),
            coverage: (measured_ms / elapsed_ms as f64).min(1.0),
            parts: 1,
        }
    }
}

impl RecentResources {
    /// `source` answers [`RecentDays::query`].
    fn new(source: &TenantResources, keys: &[&ResourceKey]) -> RecentResources {
        let [yesterday, today] = [0, 1].map(|step| {
            let mut sum = ResourceFigures::default();
            for key in keys {
                sum.add(&ResourceFigures::of_key(source, key, step));
            }
            sum
        });
        RecentResources { yesterday, today }
    }

    pub fn is_known(&self) -> bool {
        self.yesterday.is_known() || self.today.is_known()
    }

    fn core_hours(&self) -> f64 {
        self.yesterday.core_hours.unwrap_or(0.0) + self.today.core_hours.unwrap_or(0.0)
    }
}

impl ServiceDirectory {
    /// The order of `tenants` decides which of two services gets a namespace that both name.
    pub async fn open_resources(&self, tenants: &[TenantId]) -> Result<ProjectResources<'_>, ServiceError> {
        let view = self.documents.current().await?;
        let mut choices = Vec::new();
        for tenant in tenants {
            for (service, declaration) in self.decode_with_resources(&view, tenant).await? {
                if let Some(choice) = declaration.resources {
                    choices.push(ChosenResources { tenant: tenant.clone(), service, choice });
                }
            }
        }
        Ok(ProjectResources { directory: self, tenants: tenants.to_vec(), choices })
    }

    /// Has an entry for each service that declares resources.
    pub(crate) async fn read_recent_resources(
        &self,
        declarations: &ServiceDeclarations,
    ) -> Result<BTreeMap<String, RecentResources>, ServiceError> {
        let memory = self.counts.compute.memory().new_query();
        let mut all = BTreeMap::new();
        for (name, steps) in self.read_resource_steps(declarations, &RecentDays::query(), &memory).await? {
            all.insert(name, RecentResources { yesterday: steps[0], today: steps[1] });
        }
        Ok(all)
    }

    pub(crate) async fn list_resource_candidates(
        &self,
        admitted: &TenantAccess<ReadAccess>,
    ) -> Result<Vec<ResourceCandidate>, ServiceError> {
        let source = self.counts.read_resources(admitted, &RecentDays::query()).await?;
        let mut all = Vec::from_iter(source.steps.by_key.keys().map(|key| ResourceCandidate {
            name: key.to_string(),
            choice: ResourceChoice::of_key(admitted.tenant(), key),
            days: RecentResources::new(&source, &[key]),
        }));
        all.sort_by(|a, b| {
            a.choice.kind().cmp(&b.choice.kind()).then(b.days.core_hours().total_cmp(&a.days.core_hours()))
        });
        all.truncate(MAX_CANDIDATES);
        Ok(all)
    }

    async fn read_source(&self, tenant: &TenantId, query: &FigureQuery) -> Result<TenantResources, ServiceError> {
        let read = self.counts.read_resources(&self.admit(tenant)?, query).await;
        read.map_err(|error| ServiceError::of_source(tenant, &error))
    }
}

impl ProjectResources<'_> {
    /// Lists the other tenants in which the services of a tenant have their resources.
    pub fn list_source_tenants(&self, tenant: &TenantId) -> BTreeSet<TenantId> {
        let own = self.choices.iter().filter(|chosen| chosen.tenant == *tenant && chosen.choice.tenant != *tenant);
        own.map(|chosen| chosen.choice.tenant.clone()).collect()
    }

    /// `query` has one step.
    pub async fn divide(&self, query: &FigureQuery) -> Result<DividedResources, ServiceError> {
        let mut sources = ResourceSources::new();
        for tenant in self.tenants.iter().chain(self.choices.iter().map(|chosen| &chosen.choice.tenant)) {
            if !sources.contains_key(tenant) {
                sources.insert(tenant.clone(), self.directory.read_source(tenant, query).await?);
            }
        }
        let divided = divide_resources(&self.tenants, &self.choices, &sources);
        let limits = sources.into_iter().map(|(tenant, source)| (tenant, source.limits)).collect();
        Ok(DividedResources { limits, ..divided })
    }
}

/// Services come first, then the pods of tenants without such services, and last their hosts.
fn divide_resources(tenants: &[TenantId], choices: &[ChosenResources], sources: &ResourceSources) -> DividedResources {
    let mut division = ResourceDivision { sources, counted: BTreeMap::new(), divided: DividedResources::default() };
    for chosen in choices {
        division.count_choice(chosen);
    }

    let has_choices = |tenant: &TenantId| choices.iter().any(|chosen| chosen.tenant == *tenant);
    for tenant in tenants {
        let keys = division.list_uncounted(tenant, ResourceKind::Namespace);
        if !has_choices(tenant) {
            division.count_keys(tenant, tenant, &keys);
        } else if let Some(key) = keys.first() {
            division.divided.doubts.push(format!(
                "The resources of {tenant} are those of its services. Its other pods, such as those of {key}, are left out."
            ));
        }
    }

    // The pods of any tenant may run on these hosts.
    let has_pods = division.has_counted(ResourceKind::Namespace);
    for tenant in tenants.iter().filter(|tenant| !has_choices(tenant)) {
        let keys = division.list_uncounted(tenant, ResourceKind::Host);
        if !has_pods {
            division.count_keys(tenant, tenant, &keys);
        } else if !keys.is_empty() && !division.divided.figures.contains_key(tenant) {
            division.divided.doubts.push(format!(
                "The hosts of {tenant} are left out, because the report's pods may run on them. If they do not, declare \
                 a service with these hosts."
            ));
        }
    }
    division.finish()
}

impl<'s> ResourceDivision<'s> {
    fn has_counted(&self, kind: ResourceKind) -> bool {
        self.counted.keys().any(|key| key.kind == kind)
    }

    fn list_uncounted(&self, source: &TenantId, kind: ResourceKind) -> Vec<&'s ResourceKey> {
        let keys = self.sources[source].steps.by_key.keys().filter(|key| key.kind == kind);
        keys.filter(|key| self.counted.get(key).is_none_or(|sources| !sources.contains(source))).collect()
    }

    fn count_keys(&mut self, tenant: &TenantId, source: &'s TenantId, keys: &[&'s ResourceKey]) {
        for key in keys {
            self.counted.entry(key).or_default().insert(source);
            let figures = ResourceFigures::of_key(&self.sources[source], key, 0);
            self.divided.figures.entry(tenant.clone()).or_default().add(&figures);
        }
    }

    fn count_choice(&mut self, ChosenResources { tenant, service, choice }: &'s ChosenResources) {
        let mut keys = self.list_uncounted(&choice.tenant, choice.kind());
        keys.retain(|key| choice.matches(key));
        self.count_keys(tenant, &choice.tenant, &keys);

        let matching =
            Vec::from_iter(self.sources[&choice.tenant].steps.by_key.keys().filter(|key| choice.matches(key)));
        if let Some(key) = matching.iter().find(|key| !keys.contains(key)) {
            let doubt =
                format!("The service {service} of {tenant} names {key}, which counts only for another service.");
            self.divided.doubts.push(doubt);
        }
        for name in choice.names().iter().filter(|name| !matching.iter().any(|key| key.has_name(name))) {
            let doubt = format!("The service {service} of {tenant} names {name}, which has no metrics in this month.");
            self.divided.doubts.push(doubt);
            if choice.kind() == ResourceKind::Host {
                let unmeasured = ResourceFigures { parts: 1, ..ResourceFigures::default() };
                self.divided.figures.entry(tenant.clone()).or_default().add(&unmeasured);
            }
        }
    }

    fn finish(mut self) -> DividedResources {
        if self.has_counted(ResourceKind::Namespace) && self.has_counted(ResourceKind::Host) {
            let doubt =
                "The report adds up pods and hosts. If some of these pods run on these hosts, they count twice.";
            self.divided.doubts.push(doubt.to_owned());
        }
        if let Some((key, sources)) = self.counted.iter().find(|(_, sources)| sources.len() > 1) {
            let sources = Vec::from_iter(sources.iter().map(|source| source.as_str())).join(" and ");
            let doubt =
                format!("The resources of {key} are counted in {sources}. If these are the same, they count twice.");
            self.divided.doubts.push(doubt);
        }
        self.divided
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ResourceKind::{Host, Namespace};
    use requests::{ResourceAmount, ResourceUse};
    use serde_json::{from_value, json};

    fn tenant(name: &str) -> TenantId {
        TenantId::new(name).expect("a name")
    }

    /// One hour, of which each key was measured for half. Its cluster has reported all the time.
    fn source(keys: &[(ResourceKind, &str, &str, f64)]) -> TenantResources {
        let mut source = TenantResources::default();
        source.limits.step_ms = HOUR_MS;
        for &(kind, cluster, name, core_hours) in keys {
            let cpu = ResourceAmount { used: core_hours * HOUR_MS as f64, available: 0.0, measured_ms: 1.8e6 };
            let key = ResourceKey { kind, cluster: cluster.into(), name: name.into() };
            source.steps.by_key.insert(key, vec![ResourceUse { cpu, ..ResourceUse::default() }]);
            source.steps.reported_ms.insert((kind, cluster.into()), vec![[HOUR_MS as f64, 0.0]]);
        }
        source
    }

    /// Each choice has a tenant, a source, the name of a list, and its names.
    fn check(tenants: &[&str], choices: &[(&str, &str, &str, &[&str])], expected: &str, doubts: &[&str]) {
        let infra = [
            (Namespace, "eu", "shop", 1.0),
            (Namespace, "us", "shop", 2.0),
            (Namespace, "eu", "wiki", 4.0),
            (Host, "", "node", 64.0),
        ];
        let sources = ResourceSources::from([
            (tenant("infra"), source(&infra)),
            (tenant("own"), source(&[(Namespace, "eu", "wiki", 8.0)])),
            (tenant("vms"), source(&[(Host, "", "db", 16.0)])),
            (tenant("a"), source(&[])),
            (tenant("b"), source(&[])),
        ]);
        let choices = Vec::from_iter(choices.iter().map(|&(name, source, list, names)| ChosenResources {
            tenant: tenant(name),
            service: "www".into(),
            choice: from_value(json!({"tenant": source, list: names})).expect("a choice"),
        }));
        let divided = divide_resources(&Vec::from_iter(tenants.iter().map(|name| tenant(name))), &choices, &sources);

        let found = divided.figures.iter().map(|(tenant, figures)| {
            format!("{tenant} {} {}", figures.core_hours.unwrap_or(f64::NAN), figures.coverage)
        });
        assert_eq!(Vec::from_iter(found).join(", "), expected);
        assert_eq!(divided.doubts.len(), doubts.len(), "{:?}", divided.doubts);
        for (doubt, part) in divided.doubts.iter().zip(doubts) {
            assert!(doubt.contains(part), "{doubt}");
        }
    }

    #[test]
    fn a_tenant_has_its_pods_or_else_its_hosts() {
        check(&["infra", "a"], &[], "infra 7 1", &[]);
        check(&["vms"], &[], "vms 16 0.5", &[]);
        check(&["vms", "own"], &[], "own 8 1", &["hosts of vms are left out"]);
        check(&["infra", "own"], &[], "infra 7 1, own 8 1", &["eu/wiki are counted in infra and own"]);
    }

    #[test]
    fn a_namespace_counts_for_the_first_service_that_names_it() {
        let shop = ("a", "infra", "namespaces", &["shop"][..]);
        check(&["a"], &[shop], "a 3 1", &[]);
        check(&["infra", "a"], &[shop], "a 3 1, infra 4 1", &[]);
        check(&["a"], &[("a", "infra", "namespaces", &["us/shop", "node"])], "a 2 1", &["node, which has no metrics"]);
        let overlapping = ("b", "infra", "namespaces", &["eu/shop", "wiki"][..]);
        check(&["a", "b"], &[shop, overlapping], "a 3 1, b 4 1", &["only for another service"]);
        check(&["own"], &[("own", "infra", "namespaces", &["shop"])], "own 3 1", &["eu/wiki, are left out"]);
    }

    #[test]
    fn a_namespace_is_measured_as_long_as_both_of_its_amounts() {
        let mut source = source(&[(Namespace, "", "shop", 1.0)]);
        let key = ResourceKey { kind: Namespace, cluster: String::new(), name: "shop".into() };
        let memory = ResourceAmount { used: GIB_BYTES, available: 0.0, measured_ms: 9e5 };
        source.steps.by_key.get_mut(&key).expect("its key")[0].memory = memory;
        source.steps.reported_ms.insert((Namespace, String::new()), vec![[HOUR_MS as f64, 9e5]]);
        assert_eq!(ResourceFigures::of_key(&source, &key, 0).coverage, 0.25);
    }

    #[test]
    fn declared_hosts_count_beside_pods() {
        check(&["vms", "own"], &[("vms", "vms", "hosts", &["db"])], "own 8 1, vms 16 0.5", &["pods and hosts"]);
        check(&["a"], &[("a", "vms", "hosts", &["db", "gone"])], "a 16 0.25", &["gone, which has no metrics"]);
    }
}
