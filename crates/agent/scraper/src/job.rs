//! One of the `scrape_configs`.

mod relabeling;

pub use relabeling::TargetError;

use crate::config::{ScrapeDefaults, ScrapeProtocol, ScrapeSettings};
use crate::pool::start_targets;
use crate::schedule::ParsingSlice;
use crate::scrape_loop::STATUS_KIND;
use crate::target::{ScrapeTarget, without_secrets};
use discovery::{DiscoveryConfig, DiscoveryHub, TargetSet};
use job_config::ConfigValue;
use model::{Labels, TenantId};
use relabeling::{ADDRESS_LABEL, TargetRelabeling};
use source_context::{SourceContext, TenantPolicy};
use source_status::SourceStatus;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::watch;

/// After relabeling its targets, a job pauses this many times as long, so that busy discovery takes little CPU.
const RELABEL_PAUSE_FACTOR: u32 = 10;

pub struct ScrapeJob {
    discovery: DiscoveryConfig,
    relabeling: TargetRelabeling,
    defaults: ScrapeDefaults,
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

    /// Must be called within the runtime.
    pub fn start(self, context: &SourceContext, hub: &DiscoveryHub) {
        let discovered = hub.watch_targets(self.name(), &self.discovery);
        let (sender, targets) = watch::channel(Vec::new());
        start_targets(context, &self.defaults, targets);
        context.node.spawn_until_stop("scrape targets", self.follow_discovery(context.clone(), discovered, sender));
    }

    async fn follow_discovery(
        self,
        context: SourceContext,
        mut discovered: watch::Receiver<TargetSet>,
        sender: watch::Sender<Vec<ScrapeTarget>>,
    ) {
        let mut statuses = HashMap::new();
        loop {
            let start = Instant::now();
            let labels = Arc::clone(&discovered.borrow_and_update().targets);
            let (mut targets, invalid) = self.build_targets(&labels, &context.tenants).await;
            self.apply_target_limit(&mut targets);
            sender.send_replace(targets);
            self.report_invalid(invalid, &mut statuses, &context);
            tokio::time::sleep(start.elapsed() * RELABEL_PAUSE_FACTOR).await;
            if discovered.changed().await.is_err() {
                // The targets are final, and the invalid ones must stay on the status board.
                std::future::pending::<()>().await;
            }
        }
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
                    invalid.insert((without_secrets(labels.value(ADDRESS_LABEL)), tenant, error.to_string()));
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

/// Older versions of Prometheus turn native histograms on by a flag, which their file does not show.
fn warn_of_unused_native_histograms(job: &ConfigValue<'_>, settings: &ScrapeSettings) {
    let expects_them =
        settings.protocols.first() == Some(&ScrapeProtocol::Protobuf) || settings.always_scrape_classic_histograms;
    let key = job.get("scrape_native_histograms");
    if expects_them && !settings.scrape_native_histograms && !key.is_set() {
        key.warn("native histograms are scraped only if this is true, here or in `global`");
    }
}
