//! Turns scrapes of the cAdvisor and blackbox exporters into `container_metrics` and `probes`. Their targets are
//! fixed, so the rules for them run now.

mod probe_module;

use super::conversion::AlloyComponent;
use super::graph::{TargetOrigin, rules_of};
use super::jobs::{JobBuilder, TranslatedJob};
use super::report::{AlloyResult, fail};
use super::rules::labels_of;
use super::value::AlloyValue;
use agent_core::config::{ConfigFile, ConfigValue};
use agent_sources::host_name;
use model::Labels;
use probe_module::{build_probe, read_modules};
use std::path::Path;
use std::time::Duration;

const OWN_ADDRESS: &str = "alloy.internal:12345";
const DEFAULT_SCRAPE_TIMEOUT: Duration = Duration::from_secs(10);
const DEFAULT_TIMEOUT_OFFSET: Duration = Duration::from_millis(500);

impl<'b> JobBuilder<'b> {
    /// `None` if the rules drop the exporter's target.
    pub fn exporter_labels(
        &self,
        exporter: &AlloyComponent,
        job: &str,
        scrape: &AlloyValue,
    ) -> AlloyResult<Option<AlloyValue>> {
        let instance =
            (self.environment.variable)("HOSTNAME").filter(|name| !name.is_empty()).unwrap_or_else(host_name);
        let targets =
            self.relabel_all(&[exporter_target(exporter, job, &instance)], scrape.items_of("relabel_configs"))?;
        Ok(targets.first().map(|target| self.series_labels(target, scrape)))
    }

    pub fn container_job(&self, exporter: &AlloyComponent, scrape: &AlloyValue) -> AlloyResult<Option<TranslatedJob>> {
        let line = exporter.settings.line;
        let Some(labels) = self.exporter_labels(exporter, "integrations/cadvisor", scrape)? else { return Ok(None) };

        self.environment.report.warn(
            line,
            "the agent has CPU, memory, network and disk I/O of Docker's containers, but no other cgroups and no sizes \
             of file systems; docs/reference/agent/alloy.md lists the metrics",
        );
        let mut settings =
            exporter.settings.clone().with("interval", scrape.text_of("scrape_interval").unwrap_or("1m"));
        settings.set("labels", labels);
        Ok(Some(TranslatedJob::Section("container_metrics", settings)))
    }

    pub fn probe_job(&self, exporter: &'b AlloyComponent, scrape: &AlloyValue) -> AlloyResult<Option<TranslatedJob>> {
        let line = exporter.settings.line;
        let targets = self.relabel_all(&self.probe_targets(exporter)?, scrape.items_of("relabel_configs"))?;
        let modules = read_modules(&exporter.settings, self.environment)?;
        let offset = read_duration(&exporter.settings, "probe_timeout_offset")?.unwrap_or(DEFAULT_TIMEOUT_OFFSET);
        let max_timeout =
            read_duration(scrape, "scrape_timeout")?.unwrap_or(DEFAULT_SCRAPE_TIMEOUT).saturating_sub(offset);
        let default_module = scrape.get("params").and_then(|params| params.items_of("module").first()?.as_text());
        self.environment.report.warn(
            line,
            "probes have only the metrics in docs/reference/agent/probes.md; unless a rule sets it, `instance` is the \
             component's name, where older versions of Alloy have the host's",
        );
        let Some(modules) = modules else {
            return Ok(Some(TranslatedJob::Section("probes", AlloyValue::new(line, Vec::new()))));
        };

        let mut probes = Vec::new();
        for target in &targets {
            let name = target.get("__param_module").or(default_module).unwrap_or("http_2xx");
            let Some(module) = modules.get(name) else { return fail(line, format!("there is no module {name}")) };
            let timeout = read_duration(module, "timeout")?
                .filter(|own| !own.is_zero())
                .map_or(max_timeout, |own| own.min(max_timeout));

            let mut probe = build_probe(module, target.value("__param_target"), self.environment.report)?
                .with(
                    "interval",
                    target.get("__scrape_interval__").or(scrape.text_of("scrape_interval")).unwrap_or("1m"),
                )
                .with("timeout", &*format!("{}ms", timeout.as_millis()));
            let mut labels = self.series_labels(target, scrape);
            for (label, key) in [("job", "job_name"), ("instance", "instance")] {
                if let Some(value) = labels.take(label) {
                    probe.set(key, value);
                }
            }
            probe.set("labels", labels);
            self.graph.charge(probe.memory_bytes() + module.memory_bytes(), line)?;
            probes.push(probe);
        }
        Ok(Some(TranslatedJob::Section("probes", AlloyValue::new(line, probes))))
    }

    fn probe_targets(&self, exporter: &'b AlloyComponent) -> AlloyResult<Vec<Labels>> {
        let mut targets = Vec::new();
        for block in exporter.settings.items_of("listed") {
            targets.push(probe_target(exporter, &to_labels(block), &Labels::from_pairs(labels_of(block, "labels"))));
        }
        if exporter.links.get("targets").is_none() {
            return Ok(targets);
        }

        for path in self.graph.target_paths(exporter, 0)? {
            let TargetOrigin::Listed(listed) = path.origin else {
                return fail(exporter.links.line, "discovered targets are not supported for probes; list them");
            };
            let listed: Vec<_> = listed.into_iter().map(to_labels).collect();
            for fields in self.relabel_all(&listed, &rules_of(&path.steps))? {
                let labels = fields.without(|name| ["name", "address", "module"].contains(&name));
                targets.push(probe_target(exporter, &fields, &labels));
            }
        }
        Ok(targets)
    }

    /// Each rule can multiply the size of the labels, so it is charged before it runs.
    fn relabel_all(&self, targets: &[Labels], rules: &[AlloyValue]) -> AlloyResult<Vec<Labels>> {
        let mut kept = targets.to_vec();
        for rule in rules {
            let compiled = read_value(&AlloyValue::new(rule.line, vec![rule.clone()]), |list| list.relabel_rules())?;
            let templates = ["replacement", "target_label"].map(|key| rule.text_of(key).unwrap_or_default()).concat();
            let copies = rule.items_of("source_labels").len().max(1) * templates.matches('$').count().max(1);
            for target in &kept {
                self.graph.charge((target.packed().len() + rule.memory_bytes()).saturating_mul(copies), rule.line)?;
            }
            kept = kept.iter().filter_map(|target| compiled.relabel(target)).collect();
        }
        Ok(kept)
    }

    fn series_labels(&self, target: &Labels, scrape: &AlloyValue) -> AlloyValue {
        let mut labels = AlloyValue::object(scrape.line)
            .with("job", scrape.text_of("job_name").unwrap_or(&self.source.id))
            .with("instance", OWN_ADDRESS);
        for (name, value) in target.iter().filter(|(name, _)| !name.starts_with("__")) {
            labels = labels.with(name, value);
        }
        labels
    }
}

fn exporter_target(exporter: &AlloyComponent, job: &str, instance: &str) -> Labels {
    Labels::from_pairs([
        ("job", job),
        ("instance", instance),
        ("__address__", OWN_ADDRESS),
        ("__meta_component_name", exporter.id.rsplit_once('.').unwrap_or_default().0),
        ("__meta_component_id", &exporter.id),
    ])
}

fn probe_target(exporter: &AlloyComponent, fields: &Labels, labels: &Labels) -> Labels {
    let own = exporter_target(exporter, &format!("integrations/blackbox/{}", fields.value("name")), &exporter.id)
        .with("__param_target", fields.get("address").unwrap_or(fields.value("__address__")))
        .with("__param_module", fields.value("module"));
    Labels::from_pairs(labels.iter().chain(&own))
}

fn to_labels(object: &AlloyValue) -> Labels {
    Labels::from_pairs(object.entries().iter().filter_map(|(name, value)| Some((name.as_str(), value.as_text()?))))
}

fn read_duration(settings: &AlloyValue, key: &str) -> AlloyResult<Option<Duration>> {
    settings.get(key).map_or(Ok(None), |value| read_value(value, |value| value.duration()))
}

/// Applies one of the agent's own readers.
fn read_value<T>(value: &AlloyValue, read: fn(&ConfigValue<'_>) -> T) -> AlloyResult<T> {
    let file = ConfigFile::from_tree(Path::new(""), &value.to_node());
    let result = read(&file.root());
    match file.finish().into_iter().find(|finding| finding.is_error()) {
        Some(finding) => fail(finding.line as u32, finding.text),
        None => Ok(result),
    }
}
