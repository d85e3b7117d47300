//! An in-memory transport for services in the same process.

use crate::Ingester;
use tonic::body::Body;
use tonic::service::Routes;
use tower::ServiceExt;
use transport::link::{self, MAX_MESSAGE_BYTES};
use transport::v1::alerting_server::AlertingServer;
use transport::v1::control_server::ControlServer;
use transport::v1::credentials_server::CredentialsServer;
use transport::v1::elections_server::ElectionsServer;
use transport::v1::ingest_server::IngestServer;
use transport::v1::read_server::ReadServer;
use transport::v1::rules_server::RulesServer;

impl Ingester {
    pub fn in_process_link(&self) -> link::ServiceLink {
        let routes = self.services().prepare();
        link::in_memory(tower::service_fn(move |request: http::Request<Body>| {
            let routes = routes.clone();
            async move { routes.oneshot(request).await.map(|response| response.map(Body::new)) }
        }))
    }

    /// The gRPC services for other roles.
    pub(crate) fn services(&self) -> Routes {
        Routes::new(IngestServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
            .add_service(ReadServer::new(self.clone()))
            .add_service(ControlServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
            .add_service(CredentialsServer::new(self.clone()))
            .add_service(AlertingServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
            .add_service(RulesServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
            .add_service(ElectionsServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
    }
}
