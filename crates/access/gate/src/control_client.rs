//! Calls to the control group. Each goes to a random ingester, so a retry passes one that is dead or cut off.

use crate::error::AccessError;
use credentials::{CredentialCommand, CredentialError, CredentialReply};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use transport::ServiceLink;
use transport::link::MAX_MESSAGE_BYTES;
use transport::v1::credentials_client::CredentialsClient;
use transport::v1::{CommitRequest, FetchCredentialsReply, FetchCredentialsRequest, RecordUseRequest};

const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Long enough for the election of a new leader.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(15);
pub const RETRY_PAUSE: Duration = Duration::from_millis(200);

pub struct ControlGroupClient(CredentialsClient<ServiceLink>);

impl ControlGroupClient {
    pub fn new(link: ServiceLink) -> ControlGroupClient {
        ControlGroupClient(CredentialsClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES))
    }

    pub async fn fetch(&self, known: u64) -> Option<FetchCredentialsReply> {
        await_reply(self.0.clone().fetch(FetchCredentialsRequest { known })).await
    }

    /// A failure is not retried: the next use of these credentials reports them again.
    pub async fn record_use(&self, ids: Vec<String>, now: u64) {
        await_reply(self.0.clone().record_use(RecordUseRequest { ids, now })).await;
    }

    pub async fn commit(&self, command: &CredentialCommand) -> Result<(), AccessError> {
        let request = CommitRequest { command: command.encode().into(), forwarded: false };
        let start = Instant::now();
        while start.elapsed() < COMMIT_TIMEOUT {
            if let Some(committed) = await_reply(self.0.clone().commit(request.clone())).await {
                let reply = serde_json::from_slice::<CredentialReply>(&committed.reply);
                return Ok(reply.unwrap_or(Err(CredentialError::UnknownCommand))?);
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(AccessError::ControlUnavailable)
    }
}

async fn await_reply<T>(call: impl Future<Output = tonic::Result<tonic::Response<T>>>) -> Option<T> {
    let reply = timeout(CALL_TIMEOUT, call).await.ok()?;
    reply
        .inspect_err(|status| tracing::debug!(error = status.message(), "call for credentials failed"))
        .ok()
        .map(tonic::Response::into_inner)
}
