//! The sources that bind addresses. They change all together or not at all.

use super::planned_source::{ListenerWork, PlannedSource, SourceId};
use super::source_tasks::{on_node, stop_nodes};
use agent_core::context::SourceContext;
use node::ProcessNode;
use std::collections::{BTreeMap, HashMap};
use std::io;

type PlannedListener = PlannedSource<ListenerWork>;

#[derive(Default)]
pub struct ListenerSet(HashMap<SourceId, RunningListener>);

struct RunningListener {
    planned: PlannedListener,
    node: ProcessNode,
}

impl ListenerSet {
    pub fn nodes(&self) -> impl Iterator<Item = &ProcessNode> {
        self.0.values().map(|listener| &listener.node)
    }

    /// After an error, the previous listeners run.
    pub async fn apply(&mut self, wanted: BTreeMap<SourceId, PlannedListener>) -> anyhow::Result<()> {
        let is_outdated = |id: &SourceId, running: &mut RunningListener| {
            wanted.get(id).is_none_or(|planned| planned.inputs != running.planned.inputs)
        };
        let outdated = ListenerSet(self.0.extract_if(is_outdated).collect());
        let wanted = wanted.into_iter().filter(|(id, _)| !self.0.contains_key(id)).collect();

        let mut started = ListenerSet::default();
        let result = started.start_in_place_of(wanted, &outdated).await;
        if result.is_ok() {
            stop_nodes(outdated.nodes()).await;
            self.0.extend(started.0);
        } else {
            stop_nodes(started.nodes()).await;
            self.restore(outdated).await;
        }
        result
    }

    /// Stops outdated listeners only for their addresses, and only after all other listeners have started.
    async fn start_in_place_of(
        &mut self,
        wanted: Vec<(SourceId, PlannedListener)>,
        outdated: &ListenerSet,
    ) -> anyhow::Result<()> {
        let mut blocked = Vec::new();
        for (id, planned) in wanted {
            match self.start(&id, &planned).await {
                Err(error) if is_address_in_use(&error) => blocked.push((id, planned)),
                result => result?,
            }
        }

        // One at a time, so that an address is not closed while another listener takes long to stop.
        for (id, planned) in blocked {
            stop_nodes(outdated.0.get(&id).map(|predecessor| &predecessor.node)).await;
            if self.start(&id, &planned).await.is_err() {
                stop_nodes(outdated.nodes()).await;
                self.start(&id, &planned).await?;
            }
        }
        Ok(())
    }

    async fn restore(&mut self, previous: ListenerSet) {
        for (id, listener) in previous.0 {
            if !listener.node.stop_signal().is_set() {
                self.0.insert(id, listener);
            } else if let Err(error) = self.start(&id, &listener.planned).await {
                tracing::error!(error = format!("{error:#}"), "cannot restore a listener; the next reload tries again");
            }
        }
    }

    async fn start(&mut self, id: &SourceId, planned: &PlannedListener) -> anyhow::Result<()> {
        let node = ProcessNode::new(1);
        if let Err(error) = start_listener(planned, &on_node(&planned.context, &node)).await {
            // It may have bound the first of its addresses.
            stop_nodes([&node]).await;
            return Err(error);
        }
        self.0.insert(id.clone(), RunningListener { planned: planned.clone(), node });
        Ok(())
    }
}

async fn start_listener(planned: &PlannedListener, context: &SourceContext) -> anyhow::Result<()> {
    let hub = &planned.hub;
    let pods = |knows_pods: bool| knows_pods.then(|| hub.watch_pods());
    match planned.work.clone() {
        ListenerWork::Syslog(job) => job.start(context, hub, &[])?,
        ListenerWork::Statsd { receiver, knows_pods } => {
            receiver.on_node(hub.node_name()).start(context, pods(knows_pods))?
        }
        ListenerWork::Otlp { receiver, knows_pods } => {
            receiver.on_node(hub.node_name()).start(context, pods(knows_pods)).await?
        }
        ListenerWork::Pipelines { receiver, outputs } => {
            let outputs = outputs.into_iter().map(|(output, own)| (output, on_node(&own, &context.node))).collect();
            receiver.on_node(hub.node_name()).start_with_outputs(context, None, outputs).await?
        }
        ListenerWork::StatusPage(server) => server.start(&context.node).await?,
    }
    Ok(())
}

fn is_address_in_use(error: &anyhow::Error) -> bool {
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
    causes.any(|cause| cause.kind() == io::ErrorKind::AddrInUse)
}
