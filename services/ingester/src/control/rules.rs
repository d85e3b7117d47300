//! The leases and notes of rulers.

use crate::ingester::Ingester;
use control_state::ControlPart;
use rule_leases::RuleLeases;
use tonic::{Request, Response, Status};
use transport::v1::rules_server::Rules;
use transport::v1::{CommitReply, CommitRequest};

#[tonic::async_trait]
impl Rules for Ingester {
    async fn commit(&self, request: Request<CommitRequest>) -> Result<Response<CommitReply>, Status> {
        let CommitRequest { command, forwarded } = request.into_inner();
        let reply =
            self.control().commit_command(RuleLeases::TAG, command, !forwarded).await.map_err(|e| e.status())?;
        Ok(Response::new(CommitReply { reply }))
    }
}
