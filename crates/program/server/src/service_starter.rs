//! Starts services, in the same way for a single process and for a member of a cluster.

use crate::judge_calls::JudgeServer;
use crate::settings::OuroSettings;
use access::gate::AccessGate;
use alerting::notifications::MailSender;
use axum::Router;
use compactor::Compactor;
use counts::{CountKeeper, CountOptions, CountOwners, PeerWriters};
use distributor::{Distributor, LeaderAppender};
use documents::SavedDocuments;
use ingester::Ingester;
use judge::ApplicationJudge;
use mesh::{Mesh, ShardDirectory};
use node::ProcessNode;
use objects::ObjectStorage;
use querier::Querier;
use ruler::{Ruler, RulerBackend};
use status_pages::{PageMailer, PageOptions, PageSources, PublishedPages};
use std::sync::Arc;
use tenancy::{LimitTable, RefusalLog};
use web::api::WebBackends;

/// What all services of a process share.
pub struct ServiceStarter<'a> {
    pub settings: &'a OuroSettings,
    pub node: &'a ProcessNode,
    pub directory: ShardDirectory,
    pub limits: Arc<LimitTable>,
}

impl ServiceStarter<'_> {
    pub fn start_gate(&self, refusals: Arc<RefusalLog>) -> anyhow::Result<Arc<AccessGate>> {
        let ServiceStarter { settings, node, directory, limits } = self;
        let control = directory.control_link();
        Ok(AccessGate::start(&settings.access, &settings.web.notice, control, limits.clone(), refusals, node)?)
    }

    /// `own_ingester` is that of a single process.
    pub fn start_distributor(&self, own_ingester: Option<Ingester>) -> Arc<Distributor> {
        let ServiceStarter { settings, node, directory, limits } = self;
        let mut leaders = LeaderAppender::new(directory.clone());
        if let Some(ingester) = own_ingester {
            leaders = leaders.with_own_ingester(Arc::new(ingester));
        }
        let leaders = Arc::new(leaders);
        let control = directory.control_link();
        let distributor = Arc::new(Distributor::new(settings.distributor.clone(), limits.clone(), leaders, control));

        node.spawn_until_stop("elections", distributor.clone().follow_elections());
        node.spawn_until_stop("applied retention", distributor.clone().follow_retention());
        distributor
    }

    /// `mesh` is `None` in a single process.
    pub fn start_querier(&self, mesh: Option<Mesh>, store: &ObjectStorage) -> Querier {
        let ServiceStarter { settings, node, directory, limits } = self;
        let own = settings.querier.clone().with_data_folder(&settings.data);
        Querier::new(directory.clone(), mesh, store.clone(), limits.clone(), &own, node)
    }

    /// Starts what runs beside a querier: documents, counts and status pages.
    pub fn start_web_backends(
        &self,
        mesh: Option<Mesh>,
        querier: &Querier,
        store: &ObjectStorage,
        gate: &Arc<AccessGate>,
    ) -> Arc<WebBackends> {
        let ServiceStarter { settings, node, directory, .. } = self;
        node.spawn_until_stop("access: invitations", access::accounts::watch_invitations(gate.clone()));
        let documents = SavedDocuments::new(directory, store.clone());
        let counts = self.count_keeper(mesh.clone(), querier, store);
        counts.clone().start(node);
        let services = services::ServiceDirectory { documents: documents.clone(), counts: counts.clone() };
        let judge = ApplicationJudge::new(services.clone(), &settings.web.settings_url);
        documents.start(node, mesh.clone(), settings.compactor.grace, judge.clone());

        let installations = links::OtherInstallations::new(settings.web.installations.clone());
        let sources = PageSources {
            installations: installations.clone(),
            documents: documents.clone(),
            querier: querier.clone(),
            services: services.clone(),
            judge: judge.clone(),
            gate: gate.clone(),
        };
        let options = PageOptions {
            is_enabled: settings.web.public_links,
            server_notice: settings.web.notice.clone(),
            data_folder: settings.data.clone(),
            mailer: self.page_mailer(),
        };
        Arc::new(WebBackends {
            settings: settings.web.clone(),
            querier: querier.clone(),
            counts,
            services,
            judge,
            documents,
            pages: PublishedPages::start(sources, options, mesh, node),
            installations,
            store: store.clone(),
            gate: gate.clone(),
            check_limits: crate::settings::check_limits,
            is_exposed: settings.is_open_to_network(),
        })
    }

    /// Without a URL in the settings, the links in a mail would be of no use to a visitor.
    fn page_mailer(&self) -> Option<PageMailer> {
        let mail = &self.settings.ruler.notifications.mail;
        let base_url = self.external_url().trim_end_matches('/').to_owned();
        if !mail.is_set() || base_url.is_empty() {
            return None;
        }
        match MailSender::new(mail.to_email_config()) {
            Ok(sender) => Some(PageMailer { sender, base_url }),
            Err(error) => {
                tracing::warn!(%error, "ruler.notifications.mail is invalid; status pages send no mail");
                None
            }
        }
    }

    /// Empty if the settings name none.
    fn external_url(&self) -> String {
        let OuroSettings { ruler, access, .. } = self.settings;
        if ruler.external_url.is_empty() {
            access.public_origin().unwrap_or_default()
        } else {
            ruler.external_url.clone()
        }
    }

    fn count_keeper(&self, mesh: Option<Mesh>, querier: &Querier, store: &ObjectStorage) -> CountKeeper {
        let ServiceStarter { settings, node, directory, limits } = self;
        CountKeeper {
            querier: querier.clone(),
            store: store.clone(),
            directory: directory.clone(),
            limits: limits.clone(),
            compute: node.compute().clone(),
            owners: CountOwners::new(mesh),
            peers: Arc::new(PeerWriters::default()),
            options: CountOptions {
                keeps_figures: settings.web.usage_by_application,
                segment_age: settings.compactor.segment_age,
            },
        }
    }

    /// [`crate::fallback::spawn_compactor`] runs it.
    pub fn create_compactor(&self, store: &ObjectStorage) -> Compactor {
        let ServiceStarter { settings, node, directory, limits } = self;
        let own = settings.compactor.clone();
        let signals = builtin_signals::registry(&own.logs, &own.metrics, &own.traces);
        let scratch = (store.clone(), settings.data.join("scratch"));
        Compactor::new(own, signals, directory.clone(), scratch, limits.clone(), node.compute().clone())
    }

    pub fn start_ruler(&self, backend: RulerBackend, gate: &Arc<AccessGate>) -> anyhow::Result<Ruler> {
        let ServiceStarter { settings, node, directory, limits } = self;
        let mut own = settings.ruler.clone();
        own.external_url = self.external_url();
        Ok(Ruler::open(&own, backend, directory.control_link(), limits.clone(), gate.clone(), node)?)
    }
}

/// Returns the routes for queries, accounts and the web interface.
pub fn user_routes(backends: &Arc<WebBackends>) -> Router {
    querier::router(backends.querier.clone())
        .merge(web::api::router(backends))
        .merge(access::accounts::router(backends.gate.clone()))
}

/// Returns what a querier serves to rulers and other queriers.
pub fn member_routes(backends: &Arc<WebBackends>) -> Router {
    let judge = JudgeServer { judge: backends.judge.clone(), gate: backends.gate.clone() };
    querier::ruler_router(backends.querier.clone())
        .merge(judge.into_router())
        .merge(querier::running_queries::member_router(backends.querier.clone()))
        .merge(web::api::member_router(backends))
}
