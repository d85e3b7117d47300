//! A job with its source and its pipeline.

use crate::events::EventJobConfig;
use crate::host_name;
use crate::logs::bucket::BucketConfig;
use crate::logs::journald::JournalConfig;
use crate::logs::syslog::{ListenError, SyslogConfig};
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use discovery::DiscoveryHub;
use log_stages::LogJob;
use model::Labels;
use std::path::PathBuf;
use wire::lines::LineClock;

const SOURCE_KEYS: [&str; 4] = ["journal", "syslog", "bucket", "kubernetes_events"];

#[derive(Debug, Clone)]
pub struct SourceJob {
    job: LogJob,
    source: SourceConfig,
}

#[derive(Debug, Clone)]
enum SourceConfig {
    Journal(JournalConfig),
    Syslog(SyslogConfig),
    Bucket(BucketConfig),
    Events(EventJobConfig),
}

#[derive(Debug, thiserror::Error)]
#[error("job {job}")]
pub struct SourceJobError {
    job: String,
    source: ListenError,
}

impl SourceJob {
    /// Returns `None` unless the job has the section of such a source.
    pub fn read(job: &ConfigValue<'_>) -> Option<SourceJob> {
        // A printed file has `null` for all sections that are off. Only `journal` works without settings.
        let key = match SOURCE_KEYS.into_iter().find(|key| job.get(key).is_set()) {
            Some(key) => key,
            None if job.get("journal").is_written() && job.get("syslog").is_written() => return None,
            None => SOURCE_KEYS.into_iter().find(|key| job.get(key).is_written())?,
        };
        for other in SOURCE_KEYS.into_iter().filter(|other| *other != key && job.get(other).is_set()) {
            job.get(other).refuse(format!("this job already has a section `{key}`; write a job for each"));
        }
        // Promtail passes over them too.
        job.get("static_configs").ignore(format!("a job with `{key}` takes its labels from {key}.labels"));
        let log_job = LogJob::read(job);
        let section = job.get(key);
        let source = match key {
            "journal" => SourceConfig::Journal(JournalConfig::read(&section)),
            "syslog" => SourceConfig::Syslog(SyslogConfig::read(&section, &log_job)),
            "bucket" => SourceConfig::Bucket(BucketConfig::read(&section)),
            _ => SourceConfig::Events(EventJobConfig::read(&section)),
        };
        Some(SourceJob { job: log_job, source })
    }

    /// The built-in job for the journal of the host. `section` may be absent.
    pub fn journal(section: &ConfigValue<'_>) -> SourceJob {
        let job = LogJob::built_in("journal", "", section);
        SourceJob { job, source: SourceConfig::Journal(JournalConfig::built_in(section)) }
    }

    /// Lets a syslog job use the times that senders state, unless `use_incoming_timestamp` or the stages decide. A sender
    /// delivers its queue after an outage. Promtail and Alloy use the time of arrival instead.
    pub fn reading_times(self, job: &ConfigValue<'_>) -> SourceJob {
        let SourceConfig::Syslog(config) = &self.source else { return self };
        let section = job.get("syslog");
        if section.get("use_incoming_timestamp").is_set() || self.job.sets_times() {
            return self;
        }

        // The senders are other machines, whose zone is not known.
        let clock = LineClock::new(&config.time_options);
        let clock = if section.get("timezone").is_set() { clock } else { clock.without_zone() };
        SourceJob { job: self.job.with_clock(clock, &host_name()), ..self }
    }

    /// Keeps equal lines of this job and of `others` apart, unless a fixed label does.
    pub fn distinct_from<'j>(self, others: impl IntoIterator<Item = &'j SourceJob>) -> SourceJob {
        let own = self.job.fixed_labels(self.labels());
        let differs = |other: &SourceJob| {
            let labels = other.job.fixed_labels(other.labels());
            labels.iter().any(|(name, value)| own.get(name).is_some_and(|own| own != value))
        };
        if others.into_iter().all(differs) { self } else { SourceJob { job: self.job.sharing_streams(), ..self } }
    }

    pub fn log_job(&self) -> &LogJob {
        &self.job
    }

    /// The key of the job's section. Jobs of one kind and name would share their position.
    pub fn kind(&self) -> &'static str {
        match self.source {
            SourceConfig::Journal(_) => "journal",
            SourceConfig::Syslog(_) => "syslog",
            SourceConfig::Bucket(_) => "bucket",
            SourceConfig::Events(_) => "kubernetes_events",
        }
    }

    /// The labels that all lines of the job have before relabeling.
    pub fn labels(&self) -> &Labels {
        match &self.source {
            SourceConfig::Journal(config) => &config.labels,
            SourceConfig::Syslog(config) => &config.labels,
            SourceConfig::Bucket(config) => &config.labels,
            SourceConfig::Events(config) => &config.labels,
        }
    }

    /// Must be called within the runtime. A journal job without a position of its own takes its cursor from
    /// `foreign_positions`.
    ///
    /// # Errors
    /// If a syslog job cannot listen. All other failures appear in the status, and are retried.
    pub fn start(
        self,
        context: &SourceContext,
        hub: &DiscoveryHub,
        foreign_positions: &[PathBuf],
    ) -> Result<(), SourceJobError> {
        let SourceJob { job, source } = self;
        match source {
            SourceConfig::Journal(config) => config.start(job, context, foreign_positions),
            SourceConfig::Bucket(config) => config.start(job, context),
            SourceConfig::Events(config) => config.start(job, context, hub),
            SourceConfig::Syslog(config) => {
                config.start(&job, context).map_err(|source| SourceJobError { job: job.name().to_owned(), source })?;
            }
        }
        Ok(())
    }
}
