//! Runs one service as a member of a cluster. On the port for members, certificates take the place of the access gate.

use crate::api_port::ApiPort;
use crate::doctor_report::start_reporter;
use crate::observe::{self, ObservedProcess, OwnDistributor};
use crate::readiness::{open_watched_store, readiness_page};
use crate::service_starter::{ServiceStarter, member_routes, user_routes};
use crate::settings::OuroSettings;
use crate::{banner, fallback, operator_routes};
use access::gate::{AccessGate, trust_callers};
use axum::Router;
use control::placement::PlacementTable;
use futures::future::LocalBoxFuture;
use ingester::{BucketGuard, ClusterJoinOptions, Ingester};
use mesh::{JoiningMember, Mesh, OfferedLimits, ShardDirectory, StatusPages};
use model::Role;
use node::ProcessNode;
use objects::ObjectStorage;
use querier::Querier;
use ruler::{Ruler, RulerBackend};
use std::sync::Arc;
use telemetry::{CapturedLog, Exposition};
use tokio::sync::watch;
use tonic::service::Routes;

pub struct MemberServer {
    pub role: Role,
    pub settings: OuroSettings,
    pub node: ProcessNode,
    /// For members that start with invalid limits.
    pub offered_limits: Option<OfferedLimits>,
}

type MetricsWriter = Box<dyn Fn(&mut Exposition) + Send + Sync>;

/// A member that has joined its cluster, and does not serve its HTTP API yet.
struct StartedMember {
    mesh: Mesh,
    table: watch::Receiver<Arc<PlacementTable>>,
    gate: Arc<AccessGate>,
    routes: Router,
    write_metrics: MetricsWriter,
    handover: ShutdownHandover,
    /// A querier also collects the facts for `ouro doctor`.
    querier: Option<Querier>,
}

impl StartedMember {
    fn new(
        mesh: Mesh,
        starter: &ServiceStarter<'_>,
        gate: Arc<AccessGate>,
        routes: Router,
        write_metrics: MetricsWriter,
    ) -> StartedMember {
        let table = starter.directory.watch();
        StartedMember { mesh, table, gate, routes, write_metrics, handover: ShutdownHandover::Nothing, querier: None }
    }
}

/// What a member hands over to others before it leaves.
enum ShutdownHandover {
    Nothing,
    Leadership(Ingester),
    RuleLeases(Ruler),
}

impl ShutdownHandover {
    async fn leave_cluster(self, mesh: &Mesh) {
        match self {
            Self::Nothing => mesh.leave().await,
            Self::Leadership(ingester) => {
                ingester.leave(mesh).await;
                ingester.shutdown().await;
            }
            Self::RuleLeases(ruler) => {
                ruler.wait_until_left().await;
                mesh.leave().await;
            }
        }
    }
}

impl MemberServer {
    /// Joins the cluster and serves until the stop signal.
    pub async fn serve(self, captured: CapturedLog) -> anyhow::Result<()> {
        let port = ApiPort::bind(&self.settings).await?;
        self.settings.warn_if_open_to_network();
        match port.answer_while_starting(&self.settings, &self.node, self.start()).await? {
            Some(member) => self.serve_api(port, member, captured).await,
            None => Ok(()),
        }
    }

    fn start(&self) -> LocalBoxFuture<'_, anyhow::Result<StartedMember>> {
        match self.role {
            Role::Distributor => Box::pin(self.start_distributor()),
            Role::Ingester => Box::pin(self.start_ingester()),
            Role::Querier => Box::pin(self.start_querier()),
            Role::Compactor => Box::pin(self.start_compactor()),
            Role::Ruler => Box::pin(self.start_ruler()),
        }
    }

    async fn start_distributor(&self) -> anyhow::Result<StartedMember> {
        let node = &self.node;
        let (joining, starter) = self.join().await?;
        let distributor = starter.start_distributor(None);
        let gate = starter.start_gate(distributor.refusals().clone())?;

        let routes = distributor::router(distributor.clone());
        let for_members = routes
            .clone()
            .merge(access::accounts::refusal_router(gate.clone(), None))
            .merge(access::accounts::refused_tenants_router(gate.clone()))
            .merge(observe::member_push_router(routes.clone(), starter.directory.watch()))
            .merge(distributor::peer_router(distributor.clone()));
        let mesh = joining.serve(Routes::default(), trust_callers(for_members), node);
        node.spawn_until_stop("ingestion rates", distributor::share_rates(distributor.clone(), mesh.clone()));
        let write_metrics = Box::new(move |out: &mut _| distributor.write_metrics(out));
        Ok(StartedMember::new(mesh, &starter, gate, routes, write_metrics))
    }

    async fn start_ingester(&self) -> anyhow::Result<StartedMember> {
        let MemberServer { settings, node, .. } = self;
        let store = open_watched_store(settings, node)?;
        let limits = fallback::watch_limits(settings, Some(self.role), node)?;
        let options = ClusterJoinOptions {
            data: &settings.data,
            settings: &settings.ingester,
            signals: settings.ingester_signals(),
            shards: settings.shards,
            cluster: &settings.cluster,
            tls: &settings.tls,
        };
        let (ingester, mesh) = Ingester::join(options, limits.clone(), store.clone(), node).await?;
        let directory = self.follow_placement(&mesh);
        let gate = ServiceStarter { settings, node, directory: directory.clone(), limits }.start_gate(Arc::default())?;

        let routes = ingester::flush_router(directory.clone())
            .merge(ingester.control().snapshot_router())
            .merge(ingester.bucket_claims().router())
            .merge(ingester::drain_router(mesh.clone(), directory.clone()))
            .merge(ingester::recovery_router(mesh.clone(), directory.clone()))
            .merge(access::accounts::router(gate.clone()));
        let table = ingester.control().table();
        let measured = ingester.clone();
        let write_metrics = with_store_metrics(store, move |out| measured.write_metrics(out));
        let handover = ShutdownHandover::Leadership(ingester);
        Ok(StartedMember { mesh, table, gate, routes, write_metrics, handover, querier: None })
    }

    async fn start_querier(&self) -> anyhow::Result<StartedMember> {
        let MemberServer { settings, node, .. } = self;
        let store = open_watched_store(settings, node)?;
        let (joining, starter) = self.join().await?;
        let store = BucketGuard::for_member(store, joining.mesh(), node).store();
        let gate = starter.start_gate(Arc::default())?;
        let querier = starter.start_querier(Some(joining.mesh().clone()), &store);
        let backends = starter.start_web_backends(Some(joining.mesh().clone()), &querier, &store, &gate);
        let for_members = member_routes(&backends);
        let services = backends.counts.add_peer_service(querier.peer_services());
        let mesh = joining.serve(services, gate.protect_internal(for_members), node);

        let directory = &starter.directory;
        let for_operators = operator_routes::proxy_router(mesh.clone())
            .merge(ingester::recovery_router(mesh.clone(), directory.clone()))
            .merge(ingester::flush_router(directory.clone()));
        let routes = user_routes(&backends)
            .merge(ingester::drain_router(mesh.clone(), directory.clone()))
            .merge(operator_routes::refuse_tenants(for_operators, settings.access.mode))
            .merge(ruler::proxy_router(mesh.clone(), gate.clone()))
            .merge(access::accounts::refusal_router(gate.clone(), Some(mesh.clone())));
        let counts = backends.counts.clone();
        let write_metrics = with_store_metrics(store, move |out| {
            counts.querier.write_metrics(out);
            counts.write_metrics(out);
        });
        Ok(StartedMember { querier: Some(querier), ..StartedMember::new(mesh, &starter, gate, routes, write_metrics) })
    }

    async fn start_compactor(&self) -> anyhow::Result<StartedMember> {
        let MemberServer { settings, node, .. } = self;
        let store = open_watched_store(settings, node)?;
        let (joining, starter) = self.join().await?;
        let store = BucketGuard::for_member(store, joining.mesh(), node).store();
        let gate = starter.start_gate(Arc::default())?;
        let compactor = starter.create_compactor(&store);

        let routes = compactor::router(compactor.clone());
        let mesh = joining.serve(Routes::default(), operator_routes::accept_forwarded(routes.clone()), node);
        fallback::spawn_compactor(compactor.clone(), &gate, node);
        let write_metrics = with_store_metrics(store, move |out| compactor.write_metrics(out));
        Ok(StartedMember::new(mesh, &starter, gate, routes, write_metrics))
    }

    async fn start_ruler(&self) -> anyhow::Result<StartedMember> {
        let (joining, starter) = self.join().await?;
        let gate = starter.start_gate(Arc::default())?;
        let ruler = starter.start_ruler(RulerBackend::Cluster(joining.mesh().clone()), &gate)?;

        let routes = ruler::router(ruler.clone());
        let measured = ruler.clone();
        let for_members = gate.protect_internal(ruler::peer_router(ruler.clone()));
        let mesh = joining.serve(Routes::default(), for_members, &self.node);
        let write_metrics = Box::new(move |out: &mut _| measured.write_metrics(out));
        let handover = ShutdownHandover::RuleLeases(ruler);
        Ok(StartedMember { handover, ..StartedMember::new(mesh, &starter, gate, routes, write_metrics) })
    }

    /// Binds the port for members, with a new random id.
    async fn join(&self) -> anyhow::Result<(JoiningMember, ServiceStarter<'_>)> {
        let MemberServer { role, settings, node, .. } = self;
        let joining = Mesh::open(&settings.cluster, &settings.tls, *role, mesh::random_id()).await?;
        let directory = self.follow_placement(joining.mesh());
        let limits = fallback::watch_limits(settings, Some(*role), node)?;
        Ok((joining, ServiceStarter { settings, node, directory, limits }))
    }

    fn follow_placement(&self, mesh: &Mesh) -> ShardDirectory {
        let directory = ShardDirectory::for_cluster(mesh.clone());
        self.node.spawn_until_stop("placement", directory.clone().follow_placement());
        directory
    }

    /// Serves the member's routes and the status pages until the stop signal, then leaves the cluster.
    async fn serve_api(&self, port: ApiPort, member: StartedMember, captured: CapturedLog) -> anyhow::Result<()> {
        let MemberServer { role, settings, node, offered_limits } = self;
        let StartedMember { mesh, table, gate, routes, write_metrics: write_service_metrics, handover, querier } =
            member;
        if let Some(limits) = offered_limits {
            mesh.serve_limits(limits.clone());
        }
        if *role == Role::Ingester {
            port.accept_local_logins(&gate, &settings.data, node);
        }

        let write_port_metrics = port.metrics_writer(gate.clone());
        let measured = node.clone();
        let write_metrics = Arc::new(move |out: &mut Exposition| {
            observe::write_process_metrics(&measured, out);
            write_port_metrics(out);
            write_service_metrics(out);
        });
        let start_settings = settings.clone();
        let reloading = gate.clone();
        let render_config = Arc::new(move || start_settings.with_reloaded_sections(&reloading).render());
        let readiness = readiness_page(settings, node);
        let pages = StatusPages { mesh: mesh.clone(), table, render_config, readiness, write_metrics };
        let routes = routes.merge(mesh::router(pages.clone()));

        let measured = pages.clone();
        let exposition = Box::new(move || measured.exposition());
        let reporter = start_reporter(settings, node, &gate, Some(pages), exposition.clone());
        let report_encoder = reporter.encoder();
        mesh.serve_report(&report_encoder);
        let facts = querier.map(|querier| {
            operator_routes::page_router(&reporter, &querier, &gate, Some(mesh.clone()))
                .merge(doctor::fact_router(reporter, querier))
        });
        let facts = facts.map(|facts| operator_routes::refuse_tenants(facts, settings.access.mode));
        let routes = routes.merge(facts.unwrap_or_default());

        let distributor = OwnDistributor::InCluster(mesh.clone());
        observe::start(settings, node, ObservedProcess { role: Some(*role), captured, exposition, distributor })?;
        banner::announce_member(mesh.me(), &port.url, routes.clone(), node);
        port.serve(routes, Some(*role), &gate, node).await;
        handover.leave_cluster(&mesh).await;
        Ok(())
    }
}

fn with_store_metrics(
    store: ObjectStorage,
    write_metrics: impl Fn(&mut Exposition) + Send + Sync + 'static,
) -> MetricsWriter {
    Box::new(move |out| {
        write_metrics(out);
        store.write_metrics(out);
    })
}
