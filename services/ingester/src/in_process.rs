//! An in-memory transport for services in the same process.

use crate::Ingester;
use crate::control::SameProcess;
use tonic::body::Body;
use tonic::service::Routes;
use tower::ServiceExt;
use transport::link::{self, MAX_MESSAGE_BYTES};
use transport::v1::ingest_server::IngestServer;
use transport::v1::read_server::ReadServer;

impl Ingester {
    pub fn in_process_link(&self) -> link::ServiceLink {
        let routes = self.services().prepare();
        link::in_memory(routes.map_request(|mut request: http::Request<Body>| {
            request.extensions_mut().insert(SameProcess);
            request
        }))
    }

    /// The gRPC services for other roles.
    pub(crate) fn services(&self) -> Routes {
        (self.control().services())
            .add_service(IngestServer::new(self.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
            .add_service(ReadServer::new(self.clone()))
    }
}
