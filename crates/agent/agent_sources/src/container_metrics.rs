//! The resource usage of Docker's containers, under the names and labels of cAdvisor. The daemon measures it.

mod usage_series;

use crate::pod_metrics::series::{ObjectSeriesSet, SeriesWriter};
use crate::pod_metrics::timing::{read_interval, ticks};
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use discovery::{DEFAULT_DOCKER_HOST, DockerClient, sanitize_label_name};
use futures::StreamExt;
use model::clock::unix_millis;
use model::{Labels, LabelsBuilder};
use outbound::json_api::JsonApiError;
use serde_json::Value;
use std::time::Duration;
use usage_series::{METRIC_GROUPS, add_numbers, add_usage};

const DEFAULT_INTERVAL: Duration = Duration::from_secs(60);
const MAX_REQUESTS: usize = 8;

#[derive(Debug)]
pub struct ContainerMetrics {
    client: DockerClient,
    interval: Duration,
    labels: Labels,
    /// Those of a container's labels that its series get; `None` for all.
    container_labels: Option<Vec<String>>,
    groups: Vec<&'static str>,
}

impl ContainerMetrics {
    pub fn read(section: &ConfigValue<'_>) -> ContainerMetrics {
        let host = DockerClient::read_host(&section.get("docker_host")).unwrap_or(DEFAULT_DOCKER_HOST);
        let allowed_labels = section.get("allowlisted_container_labels").texts();
        let has_all_labels = section.get("store_container_labels").boolean().unwrap_or(true);

        let enabled = section.get("enabled_metrics").texts();
        let disabled = section.get("disabled_metrics").texts();
        let mut groups = METRIC_GROUPS.to_vec();
        match enabled.is_empty() {
            true => groups.retain(|group| !disabled.iter().any(|name| name == group)),
            false => groups.retain(|group| enabled.iter().any(|name| name == group)),
        }

        ContainerMetrics {
            client: DockerClient::new(host, section.connection()),
            interval: read_interval(&section.get("interval"), DEFAULT_INTERVAL),
            labels: section.get("labels").labels(),
            container_labels: if has_all_labels { None } else { Some(allowed_labels) },
            groups,
        }
    }

    pub fn start(self, context: &SourceContext) {
        let status = context.status.register("container_metrics", self.labels.value("job"), self.client.host(), None);
        let mut writer = SeriesWriter::new(context);
        context.node.spawn_until_stop("container metrics", async move {
            let mut ticks = ticks(self.interval);
            loop {
                ticks.tick().await;
                let time = unix_millis();
                let mut set = ObjectSeriesSet::default();
                let result = self.collect(&mut set, time).await;
                set.object(None, &Vec::from_iter(&self.labels)).add("up", &[], result.is_ok());

                let samples = writer.write_all(set, time).await;
                match result {
                    Ok(()) => status.record_success(samples),
                    Err(error) => status.record_error(format!("cannot read the usage of containers: {error}")),
                }
            }
        });
    }

    /// A container that fails does not keep the others from being added.
    async fn collect(&self, set: &mut ObjectSeriesSet, time: i64) -> Result<(), JsonApiError> {
        let daemon = match self.client.describe_daemon().await {
            // A proxy in front of the daemon often allows only the containers.
            Err(error) if error.status_code() == Some(403) => Value::Null,
            daemon => daemon?,
        };
        let machine = [("machine_cpu_cores", "/NCPU"), ("machine_memory_bytes", "/MemTotal")];
        add_numbers(&mut set.object(None, &Vec::from_iter(&self.labels)), &daemon, &machine, &[], 1.0);

        let ids = futures::stream::iter(self.client.list_running_ids().await?);
        let mut answers = ids.map(|id| self.client.read_usage(id)).buffer_unordered(MAX_REQUESTS);
        let mut result = Ok(());
        while let Some(answer) = answers.next().await {
            match answer {
                Ok((details, stats)) if details["State"]["Running"] == true => {
                    let labels = self.labels_of(&details, &daemon);
                    let mut series = set.object(None, &Vec::from_iter(&labels));
                    series.add("container_last_seen", &[], (time / 1000) as f64);
                    add_usage(&mut series, &details, &stats, &self.groups);
                }
                Err(error) if error.status_code() != Some(404) => result = Err(error),
                // It has ended since it was listed.
                _ => {}
            }
        }
        result
    }

    fn labels_of(&self, details: &Value, daemon: &Value) -> Labels {
        let text = |pointer| details.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
        let cgroup = match daemon["CgroupDriver"] == "systemd" {
            true => format!("/system.slice/docker-{}.scope", text("/Id")),
            false => format!("/docker/{}", text("/Id")),
        };
        let mut labels = LabelsBuilder::from(&self.labels);
        let own = [("id", &*cgroup), ("name", text("/Name").trim_start_matches('/')), ("image", text("/Config/Image"))];
        for (name, value) in own {
            // As in a scrape, the labels of the target win.
            let prefix = if self.labels.get(name).is_some() { "exported_" } else { "" };
            labels.set(format!("{prefix}{name}"), value);
        }

        for (name, value) in details["Config"]["Labels"].as_object().into_iter().flatten() {
            if self.container_labels.as_ref().is_none_or(|allowed| allowed.contains(name)) {
                labels
                    .set(format!("container_label_{}", sanitize_label_name(name)), value.as_str().unwrap_or_default());
            }
        }
        labels.build()
    }
}
