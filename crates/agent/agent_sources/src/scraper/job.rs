//! One of the `scrape_configs`.

mod relabeling;

pub use relabeling::TargetError;

use crate::scraper::config::{ScrapeDefaults, ScrapeProtocol, ScrapeSettings};
use crate::scraper::pool::start_targets;
use crate::scraper::schedule::ParsingSlice;
use crate::scraper::scrape_loop::STATUS_KIND;
use crate::scraper::sent_state::SentObjectState;
use crate::scraper::target::ScrapeTarget;
use agent_core::config::ConfigValue;
use agent_core::context::{SourceContext, TenantPolicy};
use agent_core::status::SourceStatus;
use discovery::{ADDRESS_LABEL, DiscoveryConfig, DiscoveryHub, TargetSet};
use model::{ByteSize, Labels, TenantId};
use relabeling::TargetRelabeling;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// After relabeling its targets, a job pauses this many times as long, so that busy discovery takes little CPU.
const RELABEL_PAUSE_FACTOR: u32 = 10;
/// After a reload, discovered targets stay for at most this long while the new discovery has no result.
const MAX_DISCOVERY_WAIT: Duration = Duration::from_secs(300);

pub struct ScrapeJob {
    discovery: DiscoveryConfig,
    relabeling: TargetRelabeling,
    defaults: ScrapeDefaults,
}

/// Changes a job that runs. The job goes on if this is dropped.
pub struct RunningScrapeJob {
    versions: watch::Sender<Arc<JobVersion>>,
    external_labels: Labels,
    tenant_memory_limit: ByteSize,
}

struct JobVersion {
    job: ScrapeJob,
    context: SourceContext,
    discovered: watch::Receiver<TargetSet>,
}

/// The address, tenant and error of a target that cannot be scraped.
type InvalidTarget = (String, Option<TenantId>, String);

impl ScrapeJob {
    pub fn read(job: &ConfigValue<'_>, defaults: &ScrapeDefaults) -> ScrapeJob {
        let discovery = DiscoveryConfig::read(job);
        let mut settings = defaults.settings.clone().with_job_keys(job);
        // A tenant's container must not send the agent to a host that only the agent can reach.
        if (discovery.has_kubernetes() || discovery.has_docker()) && !job.get("follow_redirects").is_set() {
            settings.http.follow_redirects = false;
        }
        // The state of another cluster is no copy, and a Prometheus may have that of several.
        if !discovery.is_in_own_cluster()
            || job.get("metrics_path").text().is_some_and(|path| path.ends_with("/federate"))
        {
            settings.sent_state = SentObjectState::default();
        }
        warn_of_unused_native_histograms(job, &settings);
        ScrapeJob { discovery, relabeling: TargetRelabeling::read(job, Arc::new(settings)), defaults: defaults.clone() }
    }

    pub fn name(&self) -> &str {
        &self.relabeling.job_name
    }

    pub fn discovery(&self) -> &DiscoveryConfig {
        &self.discovery
    }

    /// Returns what a discovered target becomes; `None` if the rules drop it.
    pub fn preview_target(
        &self,
        discovered: &Labels,
        tenants: &TenantPolicy,
    ) -> Result<Option<ScrapeTarget>, TargetError> {
        self.relabeling.build_target(discovered, tenants)
    }

    /// See [`ScrapeDefaults::share_series_with`].
    pub fn share_series_with(&mut self, other: &ScrapeDefaults) {
        self.defaults.share_series_with(other);
    }

    /// Must be called within the runtime.
    pub fn start(self, context: &SourceContext, hub: &DiscoveryHub) -> RunningScrapeJob {
        let (sender, targets) = watch::channel(Vec::new());
        start_targets(context, &self.defaults, targets);
        let tenant_memory_limit = self.defaults.registry.tenant_memory_limit;
        let (versions, receiver) = watch::channel(JobVersion::start(self, context, hub));
        context.node.spawn_until_stop("scrape targets", follow_versions(receiver, sender));
        RunningScrapeJob { versions, external_labels: context.external_labels.clone(), tenant_memory_limit }
    }

    async fn build_targets(
        &self,
        discovered: &[Labels],
        tenants: &TenantPolicy,
    ) -> (Vec<ScrapeTarget>, HashSet<InvalidTarget>) {
        let mut targets = Vec::new();
        let mut invalid = HashSet::new();
        let mut time_slice = ParsingSlice::begin();
        for labels in discovered {
            match self.relabeling.build_target(labels, tenants) {
                Ok(target) => targets.extend(target),
                Err(error) => {
                    let tenant = tenants.tenant_of(labels).unwrap_or_default();
                    invalid.insert((
                        outbound::without_credentials(labels.value(ADDRESS_LABEL)),
                        tenant,
                        error.to_string(),
                    ));
                }
            }
            time_slice.yield_if_used().await;
        }
        (targets, invalid)
    }

    fn apply_target_limit(&self, targets: &mut [ScrapeTarget]) {
        let limit = self.relabeling.settings.limits.target_limit;
        let distinct: HashSet<_> = targets.iter().map(|target| (&target.url, &target.labels, &target.tenant)).collect();
        if distinct.len() > limit {
            let refusal = format!("the job has more than {limit} targets (target_limit)");
            targets.iter_mut().for_each(|target| target.refusal = Some(refusal.clone()));
        }
    }

    fn report_invalid(
        &self,
        invalid: HashSet<InvalidTarget>,
        statuses: &mut HashMap<InvalidTarget, SourceStatus>,
        context: &SourceContext,
    ) {
        statuses.retain(|target, _| invalid.contains(target));
        for target in invalid {
            statuses.entry(target).or_insert_with_key(|(address, tenant, error)| {
                let status = context.status.register(STATUS_KIND, self.name(), address, tenant.clone());
                status.record_error(error);
                status
            });
        }
    }
}

impl RunningScrapeJob {
    /// Whether `update` can apply the job. If not, all its targets change, and it must start anew.
    pub fn can_update(&self, job: &ScrapeJob, external_labels: &Labels) -> bool {
        self.external_labels == *external_labels
            && self.tenant_memory_limit == job.defaults.registry.tenant_memory_limit
    }

    /// Targets that stay the same keep their loops and connections.
    pub fn update(&self, job: ScrapeJob, context: &SourceContext, hub: &DiscoveryHub) {
        self.versions.send_replace(JobVersion::start(job, context, hub));
    }
}

async fn follow_versions(mut versions: watch::Receiver<Arc<JobVersion>>, sender: watch::Sender<Vec<ScrapeTarget>>) {
    let mut inherited = Vec::new();
    loop {
        let version = Arc::clone(&versions.borrow_and_update());
        tokio::select! {
            () = version.follow_discovery(&mut inherited, &sender) => {}
            Ok(()) = versions.changed() => {}
        }
        let listed: HashSet<Labels> = version.job.discovery.static_targets().into_iter().collect();
        inherited
            .extend(version.discovered.borrow().targets.iter().filter(|labels| !listed.contains(*labels)).cloned());
    }
}

impl JobVersion {
    fn start(job: ScrapeJob, context: &SourceContext, hub: &DiscoveryHub) -> Arc<JobVersion> {
        let discovered = hub.watch_targets(job.name(), &job.discovery);
        Arc::new(JobVersion { job, context: context.clone(), discovered })
    }

    /// Never returns. `inherited` is what the discovery of earlier versions has found.
    async fn follow_discovery(&self, inherited: &mut Vec<Labels>, sender: &watch::Sender<Vec<ScrapeTarget>>) {
        let deadline = tokio::time::Instant::now() + MAX_DISCOVERY_WAIT;
        let mut discovered = self.discovered.clone();
        let mut statuses = HashMap::new();
        loop {
            let start = Instant::now();
            let found = discovered.borrow_and_update().clone();
            if found.is_synced {
                inherited.clear();
            }
            let labels = [&found.targets[..], &inherited[..]].concat();
            let (mut targets, invalid) = self.job.build_targets(&labels, &self.context.tenants).await;
            self.job.apply_target_limit(&mut targets);
            sender.send_replace(targets);
            self.job.report_invalid(invalid, &mut statuses, &self.context);

            tokio::time::sleep(start.elapsed() * RELABEL_PAUSE_FACTOR).await;
            tokio::select! {
                Ok(()) = discovered.changed() => {}
                () = tokio::time::sleep_until(deadline), if !inherited.is_empty() => inherited.clear(),
                // The targets are final, and the invalid ones must stay on the status board.
                else => std::future::pending().await,
            }
        }
    }
}

/// Older versions of Prometheus turn native histograms on by a flag, which their file does not show.
fn warn_of_unused_native_histograms(job: &ConfigValue<'_>, settings: &ScrapeSettings) {
    let expects_them =
        settings.protocols.first() == Some(&ScrapeProtocol::Protobuf) || settings.always_scrape_classic_histograms;
    let key = job.get("scrape_native_histograms");
    if expects_them && !settings.scrape_native_histograms && !key.is_set() {
        key.warn("native histograms are scraped only if this is true, here or in `global`");
    }
}
