//! Each source has a node of its own, so that it can be stopped alone.

use agent_core::context::SourceContext;
use futures::future::join_all;
use node::ProcessNode;
use std::time::Duration;

/// How long sources may take to commit what they have.
const SOURCE_STOP_TIME: Duration = Duration::from_secs(10);

pub fn on_node(context: &SourceContext, node: &ProcessNode) -> SourceContext {
    SourceContext { node: node.clone(), ..context.clone() }
}

pub async fn stop_nodes(nodes: impl IntoIterator<Item = &ProcessNode>) {
    let late = join_all(nodes.into_iter().map(|node| node.drain(SOURCE_STOP_TIME))).await;
    for task in late.concat() {
        tracing::warn!(task, limit = ?SOURCE_STOP_TIME, "task did not end in time");
    }
}
