//! Joins a cluster, and gives access to its members.

use crate::control_watcher::watch_control_group;
use crate::error::MeshError;
use crate::gossip_streams::GossipStreams;
use crate::gossip_transport;
use crate::link_pool::{LinkPool, LinkTarget};
use crate::member_server;
use crate::own_report::{OwnReport, ReportEncoder};
use crate::seed_checks::SeedChecks;
use crate::shared_limits::{OfferedLimits, OwnLimits};
use crate::version_floor;
use axum::Router;
use cluster::{ClusterMember, MemberList, Membership, MembershipDriver, OutgoingPackets};
use identity::{ExpectedPeer, OwnIdentity};
use model::Role;
use node::ProcessNode;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};
use telemetry::Exposition;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tonic::service::Routes;
use transport::ServiceLink;
use transport::v1::gossip_server::GossipServer;

/// This process's membership in a cluster, with links to other members. Cheap to clone.
#[derive(Clone)]
pub struct Mesh {
    /// `None` in simulations, which have no certificates.
    identity: Option<OwnIdentity>,
    membership: Membership,
    links: LinkPool,
    me: Arc<ClusterMember>,
    cluster: Arc<str>,
    /// Whether certificates contain member names. With DNS names only the role can be verified.
    named: bool,
    closed: watch::Sender<bool>,
    report: OwnReport,
    limits: OwnLimits,
    /// Replaces random choices in simulations.
    turn: Option<Arc<AtomicUsize>>,
}

/// A member that has bound its port, but does not serve requests yet.
pub struct JoiningMember {
    mesh: Mesh,
    identity: OwnIdentity,
    listener: TcpListener,
    driver: MembershipDriver,
    outgoing: OutgoingPackets,
    seeds: SeedChecks,
}

impl Mesh {
    /// Validates the identity and binds the port. `id` is the Raft id of an ingester, or `random_id` for other roles.
    pub async fn open(
        cluster: &cluster::ClusterSettings,
        tls: &identity::TlsSettings,
        role: Role,
        id: u64,
    ) -> Result<JoiningMember, MeshError> {
        cluster.check()?;
        let identity = OwnIdentity::open(tls, &cluster.name, role)?;
        let name = cluster.member_name()?;
        let certificate = identity.own_peer().name;
        let named = tls.names.is_empty();
        if named && certificate != name {
            return Err(MeshError::Name { certificate, settings: name });
        }
        let seeds = SeedChecks { settings: cluster.clone(), connector: identity.connector() };
        seeds.check_name_is_free(&name).await?;
        let refused = |source| MeshError::Listen { address: cluster.listen, source };
        let listener = node::bind_tcp(cluster.listen).map_err(refused)?;
        let me = ClusterMember {
            id,
            name,
            role,
            zone: cluster.zone_name(),
            address: cluster.address()?,
            version: control::state::FeatureVersion::announce(&telemetry::build_info::version_with_commit()),
            incarnation: 0,
            draining: false,
        };
        let (membership, mut driver, outgoing) = Membership::new(me.clone(), cluster, rand::random())?;
        driver.accept_only(version_floor::reaches_floor);
        let links = LinkPool::new(identity.connector());
        let mesh = Mesh {
            identity: Some(identity.clone()),
            membership,
            links,
            me: Arc::new(me),
            cluster: cluster.name.as_str().into(),
            named,
            closed: watch::Sender::new(false),
            report: OwnReport::default(),
            limits: OwnLimits::default(),
            turn: None,
        };
        Ok(JoiningMember { mesh, identity, listener, driver, outgoing, seeds })
    }

    /// Creates a member of a simulated cluster. The caller runs the driver, delivers the gossip packets and provides
    /// the links. `now` is the wall clock time, `seed` the seed of the gossip.
    #[doc(hidden)]
    pub fn simulated(
        cluster: &cluster::ClusterSettings,
        me: ClusterMember,
        (now, seed): (Duration, u64),
        link: impl Fn(&str) -> ServiceLink + Send + Sync + 'static,
    ) -> Result<(Mesh, Membership, MembershipDriver, OutgoingPackets), MeshError> {
        let (membership, driver, outgoing) = Membership::new_at(me.clone(), cluster, seed, now)?;
        let mesh = Mesh {
            identity: None,
            membership: membership.clone(),
            links: LinkPool::with_opener(move |to| link(&to.address)),
            me: Arc::new(me),
            cluster: cluster.name.as_str().into(),
            named: false,
            closed: watch::Sender::new(false),
            report: OwnReport::default(),
            limits: OwnLimits::default(),
            turn: Some(Arc::default()),
        };
        Ok((mesh, membership, driver, outgoing))
    }

    /// This member as it joined.
    pub fn me(&self) -> &ClusterMember {
        &self.me
    }

    /// The cluster's name.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Whether certificates carry the names of members.
    pub fn is_named(&self) -> bool {
        self.named
    }

    /// A channel with the current member list.
    pub fn members(&self) -> watch::Receiver<Arc<MemberList>> {
        self.membership.members()
    }

    /// A link to a member. It connects at first use, and again when the connection breaks. It verifies that the other
    /// end is this member.
    pub fn link(&self, member: &ClusterMember) -> ServiceLink {
        let expect = ExpectedPeer { role: Some(member.role), name: self.named.then(|| member.name.clone()) };
        let to = LinkTarget { address: member.address.clone(), expect };
        self.links.link_to(&to)
    }

    /// A link to the live member with this id.
    pub fn link_to(&self, id: u64) -> Option<ServiceLink> {
        self.membership.members().borrow().by_id(id).map(|member| self.link(member))
    }

    /// A link to a random live member of this role.
    pub fn any_link(&self, role: Role) -> Option<ServiceLink> {
        let members = self.members().borrow().clone();
        let all: Vec<_> = members.with_role(role).filter(|member| !member.draining).collect();
        let count = all.len().max(1);
        let at = match &self.turn {
            None => rand::random_range(0..count),
            Some(turn) => turn.fetch_add(1, Ordering::Relaxed) % count,
        };
        all.get(at).map(|member| self.link(member))
    }

    /// Answers queriers' requests for this member's report, as long as the caller keeps `encoder`.
    pub fn serve_report(&self, encoder: &Arc<ReportEncoder>) {
        self.report.set_encoder(encoder);
    }

    /// Answers members that start with invalid limits.
    pub fn serve_limits(&self, limits: OfferedLimits) {
        self.limits.set(limits);
    }

    /// Announces whether this member is draining.
    pub async fn set_draining(&self, draining: bool) {
        // Fails only after the member has left.
        let _ = self.membership.set_draining(draining).await;
    }

    /// Announces that this member leaves, completes the pending requests, and closes the port.
    pub async fn leave(&self) {
        let _ = self.membership.leave().await;
        self.closed.send_replace(true);
    }

    /// Writes the metrics of membership and certificates.
    pub fn write_metrics(&self, out: &mut Exposition) {
        let members = self.membership.members().borrow().clone();
        for role in Role::ALL {
            let count = members.with_role(role).count() as f64;
            out.gauge("ouro_members", "Live members of the cluster.", &[("role", role.as_str())], count);
        }
        let stats = self.membership.stats();
        out.counter("ouro_gossip_sent_total", "Gossip packets sent.", &[], stats.sent);
        out.counter("ouro_gossip_received_total", "Gossip packets received.", &[], stats.received);
        out.counter(
            "ouro_gossip_dropped_total",
            "Gossip packets dropped because a queue was full.",
            &[],
            stats.dropped,
        );
        for (reason, count) in [
            ("malformed", stats.refused.malformed),
            ("version", stats.refused.version),
            ("foreign", stats.refused.foreign),
        ] {
            out.counter("ouro_gossip_refused_total", "Gossip packets rejected.", &[("reason", reason)], count);
        }
        let Some(identity) = &self.identity else { return };
        let tls = identity.stats();
        for (cause, count) in tls.refused {
            let labels = [("reason", cause.as_str())];
            out.counter("ouro_tls_refused_total", "Connections between members that were rejected.", &labels, count);
        }
        out.counter("ouro_tls_reloads_total", "Changed certificates that were loaded.", &[], tls.reloads);
        out.counter(
            "ouro_tls_failed_reloads_total",
            "Changed certificates that were invalid.",
            &[],
            tls.failed_reloads,
        );
        let expires = model::clock::since_epoch(identity.expires_at()).as_secs_f64();
        out.gauge("ouro_tls_expires_seconds", "Expiry of the certificate in Unix time.", &[], expires);
        let left = identity.expires_at().duration_since(SystemTime::now()).unwrap_or_default().as_secs_f64();
        out.gauge("ouro_tls_remaining_seconds", "Remaining validity of the certificate.", &[], left);
    }
}

/// A random id for a member whose id need not survive restarts.
pub fn random_id() -> u64 {
    rand::random_range(1..u64::MAX)
}

impl JoiningMember {
    /// The membership of this process.
    pub fn mesh(&self) -> &Mesh {
        &self.mesh
    }

    /// Serves these services and routes to other members, and announces this member. Continues until `Mesh::leave`.
    pub fn serve(self, services: Routes, routes: Router, node: &ProcessNode) -> Mesh {
        let JoiningMember { mesh, identity, listener, driver, outgoing, seeds } = self;
        let membership = mesh.membership.clone();
        let own_name = mesh.me.name.clone();
        let closed = mesh.closed.subscribe();
        let gossip = GossipServer::new(gossip_transport::GossipReceiver { membership, own_name, closed });
        let routes = services.add_service(gossip).into_axum_router().merge(routes).merge(mesh.report.router());
        let routes = routes.merge(mesh.limits.clone().router());
        let door = member_server::serve(listener, identity.acceptor(), routes, mesh.members(), mesh.closed.subscribe());
        node.spawn("mesh: door", door);
        let streams = GossipStreams::new(identity.connector(), mesh.links.clone());
        let sending = gossip_transport::send_packets(mesh.links.clone(), streams, mesh.members(), outgoing);
        node.spawn("mesh: gossip out", sending);
        node.spawn("mesh: gossip", driver.run());
        node.spawn_until_stop("mesh: links", mesh.links.clone().remove_outdated_links(mesh.members()));
        node.spawn_until_stop("mesh: seeds", seeds.watch_isolation(mesh.members(), node.health().clone()));
        node.spawn_until_stop(
            "mesh: old members",
            version_floor::watch_refusals(mesh.members(), node.health().clone()),
        );
        node.spawn_until_stop("mesh: control group", watch_control_group(mesh.clone(), node.health().clone()));
        let mut closed = mesh.closed.subscribe();
        node.spawn(
            "mesh: certificates",
            async move { identity.watch(member_server::wait_until_closed(&mut closed)).await },
        );
        mesh
    }
}
