//! Opens all services in one process, and connects them in memory.

use crate::api_port::{start_gate, start_usage_recorder, web_router};
use crate::fallback;
use crate::readiness::open_watched_store;
use crate::settings::OuroSettings;
use access::gate::AccessGate;
use anyhow::Context;
use axum::Router;
use compactor::Compactor;
use distributor::{Distributor, LeaderAppender};
use ingester::Ingester;
use mesh::ShardDirectory;
use node::ProcessNode;
use objects::ObjectStorage;
use querier::Querier;
use ruler::{Ruler, RulerBackend};
use std::sync::Arc;

/// All services of the process.
#[derive(Clone)]
pub struct ServiceRoles {
    pub distributor: Arc<Distributor>,
    pub ingester: Ingester,
    pub querier: Querier,
    pub compactor: Compactor,
    pub ruler: Ruler,
    pub store: ObjectStorage,
    pub gate: Arc<AccessGate>,
    /// Locates the shards.
    directory: ShardDirectory,
}

impl ServiceRoles {
    pub async fn open(settings: &OuroSettings, node: &ProcessNode) -> anyhow::Result<ServiceRoles> {
        std::fs::create_dir_all(&settings.data)
            .with_context(|| format!("cannot create the data folder {}", settings.data.display()))?;
        let limits = settings.watch_limits(node, fallback::file_check(settings, None, node))?;
        let store = open_watched_store(settings, node)?;
        let shards = settings.shards;
        let compute = node.compute().clone();
        let signals = settings.ingester_signals();
        let ingester =
            Ingester::open(&settings.data, &settings.ingester, signals, shards, limits.clone(), store, node).await?;
        let store = ingester.bucket_claims().store();
        let directory =
            ShardDirectory::for_ingester(ingester.in_process_link(), ingester.control().table().borrow().clone());
        let leaders = Arc::new(LeaderAppender::new(directory.clone()));
        let control = directory.control_link();
        let distributor = Distributor::new(settings.distributor.clone(), limits.clone(), leaders, control);
        let distributor = Arc::new(distributor);
        node.spawn_until_stop("elections", distributor.clone().follow_elections());
        let gate = start_gate(settings, &directory, limits.clone(), distributor.refusals().clone(), node)?;
        node.spawn_until_stop("access: invitations", access::accounts::watch_invitations(gate.clone()));
        let own = settings.querier.clone().with_data_folder(&settings.data);
        let querier = Querier::new(directory.clone(), None, store.clone(), limits.clone(), &own, node);
        querier.read_heads_directly(ingester.head_parts());
        start_usage_recorder(settings, &querier, &store, &gate, node);
        let scratch = (store.clone(), settings.data.join("scratch"));
        let signals = settings.compactor_signals();
        let compactor =
            Compactor::new(settings.compactor.clone(), signals, directory.clone(), scratch, limits.clone(), compute);
        fallback::spawn_compactor(compactor.clone(), node);
        let routes = distributor::router(distributor.clone()).merge(querier::ruler_router(querier.clone()));
        let ruler = Ruler::open(
            &settings.ruler,
            RulerBackend::InProcess(gate.protect_internal(routes)),
            directory.control_link(),
            limits,
            node,
        )?;
        Ok(ServiceRoles { distributor, ingester, querier, compactor, ruler, store, gate, directory })
    }

    pub fn router(&self, settings: &OuroSettings) -> Router {
        distributor::router(self.distributor.clone())
            .merge(querier::router(self.querier.clone()))
            .merge(web_router(settings, &self.querier, &self.store, &self.gate))
            .merge(ruler::router(self.ruler.clone()))
            .merge(ingester::flush_router(self.directory.clone()))
            .merge(self.ingester.control().snapshot_router())
            .merge(self.ingester.bucket_claims().router())
            .merge(compactor::router(self.compactor.clone()))
            .merge(access::accounts::router(self.gate.clone()))
            .merge(access::accounts::refusal_router(self.gate.clone(), None))
    }
}
