//! Takes a request from its sender to the queue on disk.

use super::body_check::{CheckedBody, RequestFormat, RouteContent, RowCount, check_body};
use super::budget::{BudgetClaim, OtlpBudget};
use super::error::OtlpError;
use super::instance_id::{name_pipeline_sender, name_sender};
use super::named_tenants::NamedTenants;
use super::output::RunningOutput;
use crate::receivers::problems::TenantProblems;
use crate::receivers::senders::{KnownSender, SenderAddress, SenderDirectory, SenderError};
use agent_core::context::{SourceContext, TenantPolicyError};
use agent_core::outbox::MAX_BODY_BYTES;
use axum::body::{Body, HttpBody};
use encoding::compression::BodyEncoding;
use http::HeaderMap;
use http_body_util::BodyExt;
use model::clock::unix_seconds;
use model::{ByteSize, TenantId};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout, timeout_at};

/// SDKs give up after 10 s, retries included.
const POD_WAIT: Duration = Duration::from_secs(3);
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// Further requests of unknown senders are refused at once.
const MAX_WAITING_FOR_PODS: usize = 32;
/// An uncompressed body up to this size takes well under a millisecond to check.
const MAX_INLINE_CHECK_BYTES: usize = 32 << 10;

pub struct OtlpIntake {
    context: SourceContext,
    outputs: Vec<RunningOutput>,
    directory: SenderDirectory,
    host_name: String,
    /// `None` if the header is not trusted.
    named_tenants: Option<NamedTenants>,
    budget: OtlpBudget,
    waiting_for_pods: Semaphore,
    pub problems: TenantProblems,
}

pub struct OtlpRequest<'r> {
    pub content: RouteContent,
    pub sender: SenderAddress,
    pub headers: &'r HeaderMap,
    pub body: Body,
}

impl OtlpIntake {
    pub fn new(
        context: &SourceContext,
        outputs: Vec<RunningOutput>,
        directory: SenderDirectory,
        host_name: String,
        named_tenants: Option<NamedTenants>,
    ) -> OtlpIntake {
        OtlpIntake {
            context: context.clone(),
            outputs,
            directory,
            host_name,
            named_tenants,
            budget: OtlpBudget::default(),
            waiting_for_pods: Semaphore::new(MAX_WAITING_FOR_PODS),
            problems: TenantProblems::new(&context.status, "otlp"),
        }
    }

    /// Returns when the rows are on disk. Counts and reports what it refuses.
    pub async fn accept(&self, request: OtlpRequest<'_>) -> Result<RowCount, OtlpError> {
        let declared_bytes = request.body.size_hint().lower().min(u32::MAX.into());
        let sender = self.identify_sender(request.sender, request.headers).await;
        let sender = sender.inspect_err(|error| self.report(None, error, declared_bytes))?;
        let tenant = sender.tenant.as_ref();
        let rows =
            self.store(&sender, request).await.inspect_err(|error| self.report(tenant, error, declared_bytes))?;
        if let Some(error) = &rows.first_error {
            self.context.status.count_lost_rows(tenant, "otlp_invalid", rows.invalid);
            self.problems.report(tenant, format_args!("rows of an OTLP request were skipped: {error}"));
        }
        Ok(rows)
    }

    pub fn refresh_tenants(&self) {
        let Some(named_tenants) = &self.named_tenants else { return };
        let mut queued = Vec::new();
        for queue in self.context.outbox.queues() {
            if self.outputs.iter().any(|output| output.sends_to(&queue.destination)) {
                queued.extend(queue.tenant);
            }
        }
        named_tenants.refresh(queued);
    }

    async fn identify_sender(&self, address: SenderAddress, headers: &HeaderMap) -> Result<KnownSender, OtlpError> {
        let sender = self.wait_for_sender(address).await?;
        let Some(named_tenants) = &self.named_tenants else { return Ok(sender) };

        let header = headers.get(tenancy::TENANT_HEADER).filter(|name| !name.is_empty());
        match header.map(|name| TenantId::new(&String::from_utf8_lossy(name.as_bytes()))) {
            None => Ok(sender),
            Some(Ok(tenant)) if tenant == TenantId::ouro() => Err(OtlpError::OwnTenant),
            Some(Ok(tenant)) => {
                named_tenants.admit(&tenant)?;
                Ok(KnownSender { tenant: Some(tenant), ..sender })
            }
            Some(Err(error)) => Err(OtlpError::TenantHeader(error.to_string())),
        }
    }

    async fn wait_for_sender(&self, address: SenderAddress) -> Result<KnownSender, SenderError> {
        let arrival = unix_seconds() as i64;
        let deadline = Instant::now() + POD_WAIT;
        let mut directory = self.directory.clone();
        loop {
            let sender = directory.identify(address, arrival);
            if matches!(sender, Err(SenderError::Unknown(_)))
                && let Ok(_waiting) = self.waiting_for_pods.try_acquire()
                && timeout_at(deadline, directory.changed()).await.is_ok()
            {
                continue;
            }
            return sender;
        }
    }

    async fn store(&self, sender: &KnownSender, request: OtlpRequest<'_>) -> Result<RowCount, OtlpError> {
        let tenant = sender.tenant.as_ref();
        let format = RequestFormat::read(request.headers, request.content)?;
        let outputs = self.find_outputs(tenant, format)?;
        let mut claim = self.budget.claim(tenant)?;
        let mut stop = self.context.node.stop_signal();
        let body = tokio::select! {
            body = timeout(BODY_TIMEOUT, read_body(request.body, &mut claim)) => {
                body.unwrap_or(Err(OtlpError::SlowBody(BODY_TIMEOUT)))?
            }
            () = stop.wait() => return Err(OtlpError::Stopping),
        };

        let checked = check_in_turn(body, format, &claim).await?;
        let mut rows = checked.rows.clone();
        if rows.valid == 0 {
            return Ok(rows);
        }

        let mut turn = None;
        if outputs.iter().any(|output| output.converts(&checked)) {
            turn = Some(Arc::new(claim.wait_for_check_turn().await));
            // Small requests before this one may have grown enough to fill a queue.
            self.find_outputs(tenant, format)?;
        }

        let sender_name = if outputs.iter().any(|output| output.is_pipeline()) {
            name_pipeline_sender(request.sender, request.headers, &self.host_name)
        } else {
            name_sender(request.sender, sender, &self.host_name)
        };
        let mut refused = 0;
        for (output, checked) in outputs.iter().zip(std::iter::repeat_n(checked, outputs.len())) {
            refused = refused.max(output.store(tenant, &sender_name, checked, turn.clone()).await?);
        }
        if refused > 0 {
            rows.invalid += refused;
            rows.first_error = Some("remote write cannot hold these points; send cumulative ones".to_owned());
        }
        Ok(rows)
    }

    /// Fails unless all have room.
    fn find_outputs(&self, tenant: Option<&TenantId>, format: RequestFormat) -> Result<Vec<&RunningOutput>, OtlpError> {
        let outputs: Vec<_> =
            self.outputs.iter().filter(|output| output.input_format() == format.queued_format()).collect();
        if outputs.is_empty() {
            return Err(OtlpError::NoPipeline);
        }
        if outputs.iter().all(|output| output.has_room(tenant)) { Ok(outputs) } else { Err(OtlpError::QueueFull) }
    }

    fn report(&self, tenant: Option<&TenantId>, error: &OtlpError, bytes: u64) {
        if let Some(reason) = error.loss_reason() {
            self.context.status.count_lost_bytes(tenant, reason, bytes);
        }
        if !matches!(error, OtlpError::Stopping | OtlpError::Sender(SenderError::NoTenant(TenantPolicyError::Dropped)))
        {
            self.problems.report(tenant, format_args!("an OTLP request was refused: {error}"));
        }
    }
}

/// Claims the bytes that have arrived. A sender that only declares a large body takes no memory.
async fn read_body(mut body: Body, claim: &mut BudgetClaim<'_>) -> Result<Vec<u8>, OtlpError> {
    let mut bytes = Vec::new();
    loop {
        if body.size_hint().lower() > (MAX_BODY_BYTES - bytes.len()) as u64 {
            break;
        }
        let Some(frame) = body.frame().await else { return Ok(bytes) };
        let frame = frame.map_err(|error| OtlpError::Malformed(format!("it is incomplete: {error}")))?;
        let Some(data) = frame.data_ref() else { continue };
        if bytes.len() + data.len() > MAX_BODY_BYTES {
            break;
        }
        claim.grow(data.len())?;
        bytes.extend_from_slice(data);
    }
    Err(OtlpError::TooLarge { limit: ByteSize(MAX_BODY_BYTES as u64), state: "as it is sent" })
}

async fn check_in_turn(
    body: Vec<u8>,
    format: RequestFormat,
    claim: &BudgetClaim<'_>,
) -> Result<CheckedBody, OtlpError> {
    if body.len() <= MAX_INLINE_CHECK_BYTES && format.encoding == BodyEncoding::None {
        return check_body(body, format);
    }
    // The thread keeps the turn, because it continues if the sender disconnects.
    let turn = claim.wait_for_check_turn().await;
    let checking = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        check_body(body, format)
    });
    checking.await.unwrap_or(Err(OtlpError::Stopping))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::receivers::ReceiverOutput;
    use crate::receivers::senders::HostSenders;
    use axum::body::Bytes;
    use http_body_util::Full;
    use source_fixture::AgentFixture;
    use wire::otlp::OtlpSignal;

    #[tokio::test(start_paused = true)]
    async fn a_body_that_never_ends_is_refused_for_a_retry() {
        let agent = AgentFixture::start().await;
        let directory = SenderDirectory::new(None, agent.context.tenants.clone(), HostSenders::default());
        let outputs = vec![ReceiverOutput::built_in(OtlpSignal::Logs).start(&agent.context)];
        let intake = OtlpIntake::new(&agent.context, outputs, directory, "host".into(), None);
        let headers = HeaderMap::from_iter([(http::header::CONTENT_TYPE, "application/json".parse().unwrap())]);
        let body = Body::new(Full::<Bytes>::from("{").with_trailers(std::future::pending()));
        let content = RouteContent::Otlp(OtlpSignal::Logs);
        let request = OtlpRequest { content, sender: SenderAddress::Socket, headers: &headers, body };
        assert_eq!(intake.accept(request).await, Err(OtlpError::SlowBody(BODY_TIMEOUT)));
    }
}
