//! `--dry-run`: what lines or a target would become. It opens no log and contacts nobody.

use crate::args::PreviewArgs;
use crate::plan::{AgentPlan, JobGroup};
use agent_sources::scraper::{ScrapeJob, ScrapeTarget};
use anyhow::{Context, ensure};
use log_stages::{LogJob, PipelineLine};
use model::{Labels, TenantId};
use std::io::{IsTerminal, Read};
use wire::loki::label_text;

pub fn print_preview(plan: &AgentPlan, args: &PreviewArgs) -> anyhow::Result<()> {
    let mut lines = args.lines.clone();
    if lines.is_empty() && args.target.is_none() && !std::io::stdin().is_terminal() {
        let mut input = Vec::new();
        std::io::stdin().read_to_end(&mut input).context("cannot read standard input")?;
        lines.extend(String::from_utf8_lossy(&input).lines().map(str::to_owned));
    }
    let preview = describe_preview(plan, args, &lines, model::clock::unix_nanos());
    ensure!(!preview.is_empty(), "no job fits; lines need a log job, and a target needs a scrape job (see --job)");
    println!("{}", preview.join("\n"));
    Ok(())
}

/// Returns the lines to print. `now` is in Unix nanoseconds.
pub fn describe_preview(plan: &AgentPlan, args: &PreviewArgs, lines: &[String], now: i64) -> Vec<String> {
    let is_wanted = |name: &str| args.job.as_ref().is_none_or(|wanted| wanted == name);
    let mut out = Vec::new();
    for group in plan.groups() {
        let destination = plan.destinations.iter().find(|to| to.name == group.routes[0].destination);
        let default_tenant = destination.and_then(|to| to.tenant.as_ref());
        let mut preview = GroupPreview { group, default_tenant, args, out: &mut out };
        let files = group.file_jobs.iter().map(|job| (job.log_job(), job.discovery().static_log_targets()));
        let others = group.source_jobs.iter().map(|job| (job.log_job(), vec![job.labels().clone()]));
        for (job, targets) in files.chain(others).filter(|(job, _)| args.target.is_none() && is_wanted(job.name())) {
            preview.describe_log_job(job, targets, lines, now);
        }
        for job in group.scrape_jobs.iter().filter(|job| lines.is_empty() && is_wanted(job.name())) {
            preview.describe_scrape_job(job);
        }
    }
    out
}

struct GroupPreview<'p> {
    group: &'p JobGroup,
    default_tenant: Option<&'p TenantId>,
    args: &'p PreviewArgs,
    out: &'p mut Vec<String>,
}

impl GroupPreview<'_> {
    /// Adds the labels of the command line to the listed targets. Without any, those labels are the target.
    fn with_given_labels(&self, mut targets: Vec<Labels>) -> Vec<Labels> {
        if targets.is_empty() {
            targets.push(Labels::empty());
        }
        let given = || self.args.labels.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        targets.iter().map(|target| Labels::from_pairs(target.iter().chain(given()))).collect()
    }

    fn describe_log_job(&mut self, job: &LogJob, targets: Vec<Labels>, lines: &[String], now: i64) {
        if targets.is_empty() && lines.is_empty() && self.args.labels.is_empty() {
            return self.out.push(format!("job {}: its targets are discovered; describe one with --label", job.name()));
        }
        for target in self.with_given_labels(targets) {
            let (mut stream, relabeled) = match job.stream_of(&target, &self.group.tenants) {
                Ok(found) => found,
                Err(why) => {
                    self.out.push(format!("job {}: {} is not read: {why}", job.name(), label_text(target.iter())));
                    continue;
                }
            };
            // The pattern stands for its files, unless `--label` names one.
            if let Some(path) = target.get("filename").or(relabeled.get("__path__")) {
                stream.labels = stream.labels.with("filename", path);
            }

            let path = relabeled.get("__path__").map(|path| format!(" reads {path}")).unwrap_or_default();
            self.out.push(format!("job {}:{path}", job.name()));
            if lines.is_empty() {
                self.out.push(format!("  {}", self.describe_stream(&stream.tenant, &stream.labels)));
            }
            let mut results = Vec::new();
            let mut run = job.start_run(None);
            for line in lines {
                let time = run.read_time(line, now);
                run.push(&stream, time, line, &[], &mut results);
            }
            run.finish(&mut results);
            results.iter().for_each(|result| self.describe_line(result));
        }
    }

    fn describe_line(&mut self, result: &PipelineLine) {
        if let Some(stage) = &result.dropped_by {
            return self.out.push(format!("  dropped by {stage}: {}", result.line));
        }
        let time = jiff::Timestamp::from_nanosecond(result.time.into()).unwrap_or_default();
        self.out.push(format!("  {time} {}", self.describe_stream(&result.stream.tenant, &result.stream.labels)));
        if !result.metadata.is_empty() {
            let metadata = result.metadata.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            self.out.push(format!("    metadata {}", label_text(metadata)));
        }
        self.out.extend(result.line.split('\n').map(|line| format!("    | {line}")));
    }

    fn describe_stream(&self, tenant: &Option<TenantId>, labels: &Labels) -> String {
        self.describe_labels(tenant, &self.group.routes[0].stream_labels, labels)
    }

    fn describe_labels(&self, tenant: &Option<TenantId>, external: &Labels, labels: &Labels) -> String {
        let tenant = tenant.as_ref().or(self.default_tenant).map_or("(default)", TenantId::as_str);
        format!("tenant {tenant} {}", label_text(Labels::from_pairs(external.iter().chain(labels)).iter()))
    }

    fn describe_scrape_job(&mut self, job: &ScrapeJob) {
        let mut targets = job.discovery().static_targets();
        if let Some(address) = &self.args.target {
            // A listed target keeps the labels of its group.
            targets.retain(|target| target.value("__address__") == address);
            targets.resize(targets.len().max(1), Labels::from_pairs([("__address__", address)]));
        } else if targets.is_empty() && self.args.labels.is_empty() {
            let advice = "describe one with --target and --label";
            return self.out.push(format!("job {}: its targets are discovered; {advice}", job.name()));
        }
        for discovered in self.with_given_labels(targets) {
            let found = job.preview_target(&discovered, &self.group.tenants).map_err(|error| error.to_string());
            match found.and_then(|target| target.ok_or_else(|| "a rule drops it".to_owned())) {
                Ok(target) => self.describe_target(&target),
                Err(why) => {
                    let address = discovered.value("__address__");
                    self.out.push(format!("job {}: {address} is not scraped: {why}", job.name()));
                }
            }
        }
    }

    fn describe_target(&mut self, target: &ScrapeTarget) {
        let url = settings::redact_url(&target.url);
        let interval = settings::duration::format(target.settings.interval);
        self.out.push(format!("job {}: scrapes {url} every {interval}", target.job));
        self.out
            .push(format!("  {}", self.describe_labels(&target.tenant, &self.group.external_labels, &target.labels)));
    }
}
