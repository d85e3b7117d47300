//! Starts services, in the same way for a single process and for a member of a cluster.

use crate::settings::OuroSettings;
use access::gate::AccessGate;
use axum::Router;
use compactor::Compactor;
use counts::{CountKeeper, CountOptions};
use distributor::{Distributor, LeaderAppender};
use mesh::{Mesh, ShardDirectory};
use node::ProcessNode;
use objects::ObjectStorage;
use querier::Querier;
use ruler::{Ruler, RulerBackend};
use std::sync::Arc;
use tenancy::{LimitTable, RefusalLog};

/// What all services of a process share.
pub struct ServiceStarter<'a> {
    pub settings: &'a OuroSettings,
    pub node: &'a ProcessNode,
    pub directory: ShardDirectory,
    pub limits: Arc<LimitTable>,
    pub objectives: web::api::ObjectiveCache,
}

impl ServiceStarter<'_> {
    pub fn start_gate(&self, refusals: Arc<RefusalLog>) -> anyhow::Result<Arc<AccessGate>> {
        let ServiceStarter { settings, node, directory, limits, .. } = self;
        let control = directory.control_link();
        Ok(AccessGate::start(&settings.access, &settings.web.notice, control, limits.clone(), refusals, node)?)
    }

    pub fn start_distributor(&self) -> Arc<Distributor> {
        let ServiceStarter { settings, node, directory, limits, .. } = self;
        let leaders = Arc::new(LeaderAppender::new(directory.clone()));
        let control = directory.control_link();
        let distributor = Arc::new(Distributor::new(settings.distributor.clone(), limits.clone(), leaders, control));

        node.spawn_until_stop("elections", distributor.clone().follow_elections());
        node.spawn_until_stop("applied retention", distributor.clone().follow_retention());
        distributor
    }

    /// `mesh` is `None` in a single process.
    pub fn start_querier(&self, mesh: Option<Mesh>, store: &ObjectStorage) -> Querier {
        let ServiceStarter { settings, node, directory, limits, .. } = self;
        let own = settings.querier.clone().with_data_folder(&settings.data);
        Querier::new(directory.clone(), mesh, store.clone(), limits.clone(), &own, node)
    }

    /// Returns the routes for queries, accounts and the web interface, and starts their tasks.
    pub fn start_user_api(
        &self,
        querier: &Querier,
        store: &ObjectStorage,
        gate: &Arc<AccessGate>,
        pages: web::api::PublishedPages,
    ) -> Router {
        let node = self.node;
        node.spawn_until_stop("access: invitations", access::accounts::watch_invitations(gate.clone()));

        let backends = self.web_backends(querier, store, gate);
        node.spawn_until_stop("exact counts", backends.counts.clone().run());
        querier::router(querier.clone())
            .merge(web::api::router(backends, pages))
            .merge(access::accounts::router(gate.clone()))
    }

    /// Returns the routes by which rulers query and have applications judged.
    pub fn query_routes_for_rulers(&self, querier: &Querier, store: &ObjectStorage, gate: &Arc<AccessGate>) -> Router {
        querier::ruler_router(querier.clone())
            .merge(web::api::health_router(self.web_backends(querier, store, gate)))
            .merge(web::api::exact_rule_router(self.web_backends(querier, store, gate)))
    }

    pub fn count_keeper(&self, querier: &Querier, store: &ObjectStorage) -> CountKeeper {
        let ServiceStarter { settings, node, directory, limits, .. } = self;
        CountKeeper {
            querier: querier.clone(),
            store: store.clone(),
            directory: directory.clone(),
            limits: limits.clone(),
            compute: node.compute().clone(),
            options: CountOptions {
                keeps_figures: settings.web.usage_by_application,
                segment_age: settings.compactor.segment_age,
            },
        }
    }

    fn web_backends(&self, querier: &Querier, store: &ObjectStorage, gate: &Arc<AccessGate>) -> web::api::WebBackends {
        web::api::WebBackends {
            settings: self.settings.web.clone(),
            querier: querier.clone(),
            counts: self.count_keeper(querier, store),
            store: store.clone(),
            gate: gate.clone(),
            is_exposed: self.settings.is_open_to_network(),
            objectives: self.objectives.clone(),
            write_locks: web::api::WriteLocks::default(),
        }
    }

    /// [`crate::fallback::spawn_compactor`] runs it.
    pub fn create_compactor(&self, store: &ObjectStorage) -> Compactor {
        let ServiceStarter { settings, node, directory, limits, .. } = self;
        let own = settings.compactor.clone();
        let signals = builtin_signals::registry(&own.logs, &own.metrics, &own.traces);
        let scratch = (store.clone(), settings.data.join("scratch"));
        Compactor::new(own, signals, directory.clone(), scratch, limits.clone(), node.compute().clone())
    }

    pub fn start_ruler(&self, backend: RulerBackend, gate: &Arc<AccessGate>) -> anyhow::Result<Ruler> {
        let ServiceStarter { settings, node, directory, limits, .. } = self;
        Ok(Ruler::open(&settings.ruler, backend, directory.control_link(), limits.clone(), gate.clone(), node)?)
    }
}
