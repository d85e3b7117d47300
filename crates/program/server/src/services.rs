//! Opens all services in one process, and connects them in memory.

use crate::fallback;
use crate::readiness::open_watched_store;
use crate::service_starter::{ServiceStarter, member_routes, user_routes};
use crate::settings::OuroSettings;
use access::gate::AccessGate;
use axum::Router;
use compactor::Compactor;
use counts::CountKeeper;
use distributor::Distributor;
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
    pub counts: CountKeeper,
    pub compactor: Compactor,
    pub ruler: Ruler,
    pub store: ObjectStorage,
    pub gate: Arc<AccessGate>,
}

impl ServiceRoles {
    /// Also returns the routes of all services.
    pub async fn open(settings: &OuroSettings, node: &ProcessNode) -> anyhow::Result<(ServiceRoles, Router)> {
        let limits = fallback::watch_limits(settings, None, node)?;
        let store = open_watched_store(settings, node)?;
        let shards = settings.shards;
        let signals = settings.ingester_signals();
        let ingester =
            Ingester::open(&settings.data, &settings.ingester, signals, shards, limits.clone(), store, node).await?;
        let store = ingester.bucket_claims().store();
        let directory =
            ShardDirectory::for_ingester(ingester.in_process_link(), ingester.control().table().borrow().clone());

        let starter = ServiceStarter { settings, node, directory, limits };
        let distributor = starter.start_distributor(Some(ingester.clone()));
        let gate = starter.start_gate(distributor.refusals().clone())?;
        let querier = starter.start_querier(None, &store);
        querier.read_heads_directly(ingester.head_parts());
        let backends = starter.start_web_backends(None, &querier, &store, &gate);
        let counts = backends.counts.clone();
        let compactor = starter.create_compactor(&store);
        fallback::spawn_compactor(compactor.clone(), &gate, node);
        let for_ruler = distributor::in_process_router(distributor.clone()).merge(member_routes(&backends));
        let ruler = starter.start_ruler(RulerBackend::InProcess(gate.protect_internal(for_ruler)), &gate)?;

        let routes = distributor::router(distributor.clone())
            .merge(user_routes(&backends))
            .merge(ruler::router(ruler.clone()))
            .merge(ingester::flush_router(starter.directory))
            .merge(ingester.control().snapshot_router())
            .merge(ingester.bucket_claims().router())
            .merge(compactor::router(compactor.clone()))
            .merge(access::accounts::refusal_router(gate.clone(), None));
        Ok((ServiceRoles { distributor, ingester, querier, counts, compactor, ruler, store, gate }, routes))
    }
}
