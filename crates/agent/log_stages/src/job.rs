//! The keys that all jobs for logs share, whatever their source.

use crate::dialect::StageDialect;
use crate::label_cap::{DEFAULT_MAX_LABEL_VALUES, LabelValueCap};
use crate::pipeline::StagePipeline;
use crate::run::PipelineRun;
use agent_core::config::{ConfigFile, ConfigValue};
use agent_core::context::{LogStream, NAMESPACE_LABEL, TENANT_LABEL, TenantPolicy, TenantPolicyError};
use model::tenant::OURO_TENANT;
use model::{Labels, TenantId};
use std::sync::Arc;
use tenancy::{RelabelRules, RelabelSettings};
use wire::lines::LineClock;
use xxhash_rust::xxh3::xxh3_64;

/// Cheap to clone. Clones share the counts of label values.
#[derive(Debug, Clone)]
pub struct LogJob {
    rules: RelabelRules,
    pipeline: Arc<StagePipeline>,
    shares_streams: bool,
    /// With the hash of the host's name.
    clock: Option<Arc<(LineClock, u64)>>,
}

/// Why a target has no stream.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogTargetError {
    #[error("relabel_configs drops it")]
    Dropped,
    #[error(transparent)]
    Tenant(#[from] TenantPolicyError),
}

impl LogJob {
    /// Reads `job_name`, `relabel_configs`, `pipeline_stages`, `stage_dialect`, `fallback_label` and
    /// `max_label_values`.
    pub fn read(job: &ConfigValue<'_>) -> LogJob {
        LogJob::read_with_defaults("", job)
    }

    /// Like `read`, with `defaults` as for [`built_in`](Self::built_in).
    pub fn read_with_defaults(defaults: &str, job: &ConfigValue<'_>) -> LogJob {
        let name = job.get("job_name").required_text().unwrap_or_default();
        LogJob::build(name, defaults, job, StageDialect::read(&job.get("stage_dialect")))
    }

    /// A job of the agent itself. `defaults` is YAML with `relabel_configs` and `pipeline_stages`. Those of `section`,
    /// which may be absent, run after them.
    pub fn built_in(name: &str, defaults: &str, section: &ConfigValue<'_>) -> LogJob {
        LogJob::build(name, defaults, section, StageDialect::Agent)
    }

    fn build(name: &str, defaults: &str, section: &ConfigValue<'_>, dialect: StageDialect) -> LogJob {
        let defaults = ConfigFile::parse(name, defaults);
        let limit = section.get("max_label_values").parse().unwrap_or(DEFAULT_MAX_LABEL_VALUES);
        let mut pipeline = StagePipeline::new(name, StageDialect::Agent, LabelValueCap::new(limit));
        pipeline.read_stages(&defaults.root().get("pipeline_stages"), "built-in pipeline_stages");
        pipeline.dialect = dialect;
        pipeline.has_fallback_label = section.get("fallback_label").boolean().unwrap_or(true);
        pipeline.read_stages(&section.get("pipeline_stages"), "pipeline_stages");
        let read_rules = |job: &ConfigValue<'_>| job.get("relabel_configs").relabel_rules().settings().to_vec();
        let rules = [read_rules(&defaults.root()), read_rules(section)].concat();
        let rules = RelabelRules::try_from(rules).map_err(|why| section.error(why)).unwrap_or_default();
        // A mistake in the defaults must not go unnoticed.
        defaults.finish().iter().filter(|finding| finding.is_error()).for_each(|finding| section.error(finding));
        LogJob { rules, pipeline: Arc::new(pipeline), shares_streams: false, clock: None }
    }

    /// Declares that another job may write the same streams, so that equal lines of both must get distinct times.
    pub fn sharing_streams(self) -> LogJob {
        LogJob { shares_streams: true, ..self }
    }

    /// Gives each run a copy of `clock`. Agents on other hosts may read equal lines with equal times and labels, which
    /// the name of the `host` keeps apart.
    pub fn with_clock(self, clock: LineClock, host: &str) -> LogJob {
        LogJob { clock: Some(Arc::new((clock, xxh3_64(host.as_bytes())))), ..self }
    }

    /// Whether the stages set the time of every line.
    pub fn sets_times(&self) -> bool {
        self.pipeline.sets_times()
    }

    /// Returns those of a source's labels that the rules leave as they are.
    pub fn fixed_labels(&self, labels: &Labels) -> Labels {
        let relabeled = self.rules.relabel(labels).unwrap_or_else(Labels::empty);
        let is_target = |name: &str| self.rules.settings().iter().any(|rule| rule.target_label == name);
        relabeled.without(|name| name.starts_with("__") || is_target(name))
    }

    pub fn name(&self) -> &str {
        &self.pipeline.job_name
    }

    pub fn relabel_settings(&self) -> &[RelabelSettings] {
        self.rules.settings()
    }

    /// Whether a stage such as `docker` is in the pipeline.
    pub fn has_stage(&self, name: &str) -> bool {
        self.pipeline.find_stage(name).is_some()
    }

    /// Returns the stream of a target, and all its labels after relabeling, such as `__path__`. The caller may add
    /// labels to the stream. A run repairs a stream that the server would refuse.
    pub fn stream_of(&self, discovered: &Labels, policy: &TenantPolicy) -> Result<(LogStream, Labels), LogTargetError> {
        let relabeled = match self.rules.is_empty() {
            true => discovered.clone(),
            false => self.rules.relabel(discovered).ok_or(LogTargetError::Dropped)?,
        };
        let tenant = match relabeled.get(TENANT_LABEL) {
            Some(name) if self.may_choose_tenant(discovered, name) => {
                policy.tenant_of_target(discovered, &relabeled)?
            }
            _ => policy.tenant_of(discovered)?,
        };
        let labels = relabeled.without(|name| name.starts_with("__"));
        Ok((LogStream { tenant, labels }, relabeled))
    }

    /// Starts the run for one file, container or connection. `saved` comes from [`PipelineRun::save`]; invalid bytes
    /// are ignored.
    pub fn start_run(&self, saved: Option<&[u8]>) -> PipelineRun {
        PipelineRun::start(Arc::clone(&self.pipeline), saved, self.shares_streams, self.clock.as_deref().cloned())
    }

    /// The sender of a syslog message chooses some discovered labels. It must not reach [`TENANT_LABEL`] through a
    /// general `labelmap`, nor Ouro's own tenant through a rule that copies a label.
    fn may_choose_tenant(&self, discovered: &Labels, name: &str) -> bool {
        if TenantId::new(name).is_err() {
            return false;
        }
        // The policy gives the namespace `ouro` another tenant.
        let is_harmless = name != OURO_TENANT || discovered.get(NAMESPACE_LABEL).is_some();
        let chooses = |rule: &RelabelSettings| {
            let sets_tenant = rule.target_label == TENANT_LABEL || rule.replacement == TENANT_LABEL;
            sets_tenant && (is_harmless || rule.replacement == OURO_TENANT)
        };
        discovered.get(TENANT_LABEL) == Some(name) || self.rules.settings().iter().any(chooses)
    }
}
