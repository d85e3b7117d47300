//! Calls to the control group. Each goes to a random ingester, so a retry passes one that is dead or cut off.

use crate::gate::error::AccessError;
use control::credentials::{CredentialCommand, CredentialError, CredentialReply, CredentialState};
use mesh::control_client::{Confirmation, ControlGroupClient, PartCopy, WatchOptions};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use transport::ServiceLink;

const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Without a majority, a fetch still brings what the ingester has.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// Long enough for the election of a new leader.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(15);
pub const RETRY_PAUSE: Duration = Duration::from_millis(200);

pub struct CredentialClient(ControlGroupClient);

impl CredentialClient {
    pub fn new(link: ServiceLink) -> CredentialClient {
        CredentialClient(ControlGroupClient::new(link))
    }

    /// Without `confirms`, one ingester answers alone. It never takes back a change that the copy has.
    pub async fn update(&self, copy: &PartCopy<CredentialState>, confirms: bool) -> Option<PartCopy<CredentialState>> {
        let confirmation = if confirms { Confirmation::Wanted(CONFIRM_TIMEOUT) } else { Confirmation::None };
        let options = WatchOptions::confirmed(confirmation);
        let update = await_reply(self.0.begin_update(copy, options)).await?;
        update.finish().await.inspect_err(log_failure).ok()
    }

    /// A failure is not retried: the next use of these credentials reports them again.
    pub async fn record_use(&self, ids: Vec<String>, now: u64) {
        await_reply(self.0.commit::<CredentialState>(CredentialCommand::RecordUse { ids, now }.encode())).await;
    }

    pub async fn commit(&self, command: &CredentialCommand) -> Result<(), AccessError> {
        let start = Instant::now();
        while start.elapsed() < COMMIT_TIMEOUT {
            if let Some(reply) = await_reply(self.0.commit::<CredentialState>(command.encode())).await {
                let reply = serde_json::from_slice::<CredentialReply>(&reply);
                return Ok(reply.unwrap_or(Err(CredentialError::UnknownCommand))?);
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(AccessError::ControlUnavailable)
    }
}

async fn await_reply<T>(call: impl Future<Output = tonic::Result<T>>) -> Option<T> {
    timeout(CALL_TIMEOUT, call).await.ok()?.inspect_err(log_failure).ok()
}

fn log_failure(status: &tonic::Status) {
    tracing::debug!(error = status.message(), "call for credentials failed");
}
