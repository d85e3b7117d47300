//! Keeps one scrape loop running for each target of a changing set.

use crate::scraper::config::ScrapeDefaults;
use crate::scraper::scrape_loop::ScrapeLoop;
use crate::scraper::target::ScrapeTarget;
use agent_core::context::SourceContext;
use futures::FutureExt;
use model::{Labels, TenantId};
use outbound::{ConnectionConfig, HttpClient};
use std::collections::HashMap;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

/// Scrapes the targets of the channel until the source stops. The last set stays when the sender is dropped.
///
/// Of the targets with the same URL, labels and tenant, the first is scraped. The series of a target that leaves the
/// set get staleness markers two intervals later, unless another target has them by then.
pub fn start_targets(context: &SourceContext, defaults: &ScrapeDefaults, targets: watch::Receiver<Vec<ScrapeTarget>>) {
    let pool = ScrapePool {
        context: context.clone(),
        defaults: defaults.clone(),
        running: HashMap::new(),
        clients: Vec::new(),
        loops: JoinSet::new(),
    };
    context.node.spawn("scrapes", pool.run(targets));
}

type TargetKey = (String, Labels, Option<TenantId>);

struct RunningTarget {
    target: ScrapeTarget,
    /// Dropping it ends the loop.
    _end: oneshot::Sender<()>,
}

struct ScrapePool {
    context: SourceContext,
    defaults: ScrapeDefaults,
    running: HashMap<TargetKey, RunningTarget>,
    clients: Vec<(ConnectionConfig, HttpClient)>,
    loops: JoinSet<()>,
}

impl ScrapePool {
    async fn run(mut self, mut targets: watch::Receiver<Vec<ScrapeTarget>>) {
        let mut stop = self.context.node.stop_signal();
        self.update(&targets.borrow_and_update());
        loop {
            tokio::select! {
                () = stop.wait() => break,
                Ok(()) = targets.changed() => self.update(&targets.borrow_and_update()),
                Some(_) = self.loops.join_next() => {}
            }
        }
        while self.loops.join_next().await.is_some() {}
    }

    fn update(&mut self, targets: &[ScrapeTarget]) {
        let mut previous = std::mem::take(&mut self.running);
        for target in targets {
            let key = (target.url.clone(), target.labels.clone(), target.tenant.clone());
            if !self.running.contains_key(&key) {
                let unchanged = previous.remove(&key).filter(|running| running.target == *target);
                let running = unchanged.unwrap_or_else(|| self.start_loop(target));
                self.running.insert(key, running);
            }
        }
        self.clients.retain(|(config, _)| targets.iter().any(|target| target.settings.http == *config));
    }

    fn start_loop(&mut self, target: &ScrapeTarget) -> RunningTarget {
        let (end, ended) = oneshot::channel();
        let client = self.client_for(&target.settings.http);
        self.loops.spawn(ScrapeLoop::new(target.clone(), client, &self.context, &self.defaults).run(ended).boxed());
        RunningTarget { target: target.clone(), _end: end }
    }

    fn client_for(&mut self, config: &ConnectionConfig) -> HttpClient {
        if let Some((_, client)) = self.clients.iter().find(|(known, _)| known == config) {
            return client.clone();
        }
        let client = HttpClient::new(config.clone());
        self.clients.push((config.clone(), client.clone()));
        client
    }
}
