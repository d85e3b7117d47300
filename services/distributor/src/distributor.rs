//! Processes a push: reads, checks and stores it.

use crate::body::{PushContent, claim_decoded, declared_len, inflate_body, limit_status, read_body};
use crate::budget::{InflightBudget, InflightClaim};
use crate::checked_push::{CheckContext, CheckedPush, RefusalSummary, WrittenCounts};
use crate::counters::{DistributorCounters, add_to_counter};
use crate::discard::DiscardReason;
use crate::error::PushError;
use crate::ha_election::{ReplicaDecision, ReplicaElector};
use crate::known_series::KnownSeries;
use crate::overload::OverloadPauses;
use crate::push_clock::PushClock;
use crate::push_retention::PushRetention;
use crate::redactors::RedactorCache;
use crate::refusals::record_refused_rows;
use crate::replica_push::{DuplicateRows, PushedReplicas};
use crate::routed_batch::RoutedBatch;
use crate::settings::DistributorSettings;
use crate::shard_queues::{ShardAppender, ShardQueues};
use crate::shorter_retentions::ShorterRetentions;
use crate::tenant_states::{TenantState, TenantStates};
use crate::time_rules::TimeRules;
use crate::translate::{PushKind, TranslatedPush, translate};
use crate::{loki_check, remote_write_check, span_check};
use axum::body::{Body, Bytes};
use bytes::Buf;
use control::retention::AppliedRetention;
use encoding::compression::BodyEncoding;
use encoding::grpc;
use http::HeaderMap;
use http_server::otlp::OtlpProtocol;
use model::clock::unix_millis;
use model::{ByteSize, Reason, Signal, TenantId};
use node::ReadPermits;
use std::sync::{Arc, OnceLock};
use telemetry::{Exposition, child_span};
use tenancy::{LimitTable, RefusalLog, TenantAccess, WriteAccess};
use tracing::Instrument;
use transport::ServiceLink;

/// Threads for tenants whose pushes would otherwise wait for those of others.
const RESERVED_CHECK_PERMITS: usize = 2;

/// Accepts pushes and stores them. All connections share one.
pub struct Distributor {
    settings: DistributorSettings,
    limits: Arc<LimitTable>,
    shard_queues: Arc<ShardQueues>,
    budget: Arc<InflightBudget>,
    tenant_states: TenantStates,
    overloads: OverloadPauses,
    replica_elector: ReplicaElector,
    known_series: KnownSeries,
    redactors: RedactorCache,
    clock: PushClock,
    retention: PushRetention,
    /// Limits how many large bodies are checked at a time, fairly between tenants.
    check_permits: ReadPermits,
    counters: Arc<DistributorCounters>,
    refusals: Arc<RefusalLog>,
}

/// The result of a push that did not fail.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PushResult {
    pub written: WrittenCounts,
    /// The error text, if rows were refused.
    pub refused: Option<String>,
    /// The number of refused rows.
    pub refused_rows: u64,
    /// Set if nothing was stored because another replica is elected; names that replica.
    pub deduplicated: Option<String>,
}

/// A push as received.
pub struct PushRequest {
    pub content: PushContent,
    pub encoding: BodyEncoding,
    pub headers: HeaderMap,
    pub body: Body,
    /// False if the sender is known to wait for the answer before it sends more.
    pub may_linger: bool,
    /// Whether a ruler stores its verdicts with this push.
    pub has_verdicts: bool,
}

/// A push whose body has been read.
struct ReceivedPush {
    content: PushContent,
    encoding: BodyEncoding,
    body: Bytes,
    has_verdicts: bool,
}

/// The result of preparing a push without any remote call.
enum PreparationResult {
    Ready(InflightClaim, PreparedPush),
    /// The control group must decide whether a replica is stored.
    NeedsElection(InflightClaim, TranslatedPush, PushedReplicas),
    /// Another replica is elected.
    Deduplicated(PushResult),
}

/// A push that is ready to be sent to the shards.
struct PreparedPush {
    batches: Vec<RoutedBatch>,
    signal: Signal,
    rows: u64,
    /// Uncompressed.
    bytes: u64,
    written: WrittenCounts,
    refused: RefusalSummary,
}

impl Distributor {
    /// `control` connects to any ingester, for `follow_elections` and `follow_retention`, which must both run.
    pub fn new(
        settings: DistributorSettings,
        limits: Arc<LimitTable>,
        append: Arc<dyn ShardAppender>,
        control: ServiceLink,
    ) -> Distributor {
        let counters = Arc::new(DistributorCounters::at_start());
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get());
        Distributor {
            shard_queues: Arc::new(ShardQueues::new(&settings, append, Arc::clone(&counters))),
            budget: Arc::new(InflightBudget::new(settings.inflight)),
            tenant_states: TenantStates::default(),
            overloads: OverloadPauses::default(),
            replica_elector: ReplicaElector::new(control.clone()),
            known_series: KnownSeries::new(settings.known_series),
            redactors: RedactorCache::default(),
            clock: PushClock::start(),
            retention: PushRetention::new(control),
            check_permits: ReadPermits::new(cores, RESERVED_CHECK_PERMITS),
            settings,
            limits,
            counters,
            refusals: Arc::default(),
        }
    }

    /// Follows the elections of replicas. Never returns.
    pub async fn follow_elections(self: Arc<Self>) {
        self.replica_elector.follow_elections(&self.limits).await;
    }

    /// Follows the retention that compactors apply. No row is refused as expired until that is known. Never returns.
    pub async fn follow_retention(self: Arc<Self>) {
        self.retention.follow().await;
    }

    /// Replaces `follow_retention` where there is no control group.
    pub fn set_applied_retention(&self, applied: AppliedRetention) {
        self.retention.set_applied(Arc::new(applied));
    }

    pub fn counters(&self) -> &DistributorCounters {
        &self.counters
    }

    pub fn refusals(&self) -> &Arc<RefusalLog> {
        &self.refusals
    }

    /// Writes this distributor's own metrics.
    pub fn write_metrics(&self, out: &mut Exposition) {
        self.counters.write_metrics(out);
        out.gauge(
            "ouro_push_queued_batches",
            "Batches that wait to be sent to a shard.",
            &[],
            self.shard_queues.count_waiting() as f64,
        );
        let inflight = self.budget.used() as f64;
        out.gauge("ouro_push_inflight_bytes", "Bytes of pushes in flight.", &[], inflight);
        let limit = self.settings.inflight.0 as f64;
        out.gauge(
            "ouro_push_inflight_limit_bytes",
            "The limit of bytes of pushes in flight (distributor.inflight).",
            &[],
            limit,
        );
    }

    /// Bytes of pushes in flight.
    pub fn inflight(&self) -> ByteSize {
        ByteSize(self.budget.used())
    }

    pub(crate) fn settings(&self) -> &DistributorSettings {
        &self.settings
    }

    pub(crate) fn shard_queues(&self) -> &Arc<ShardQueues> {
        &self.shard_queues
    }

    pub(crate) fn tenant_states(&self) -> &TenantStates {
        &self.tenant_states
    }

    pub(crate) fn overloads(&self) -> &OverloadPauses {
        &self.overloads
    }

    pub(crate) fn redactors(&self) -> &RedactorCache {
        &self.redactors
    }

    pub(crate) fn limits(&self) -> &LimitTable {
        &self.limits
    }

    /// Reads, checks and stores a push. Returns once the accepted rows can be queried.
    pub(crate) async fn push(
        self: &Arc<Self>,
        admitted: TenantAccess<WriteAccess>,
        push: PushRequest,
    ) -> Result<PushResult, PushError> {
        self.overloads.check(admitted.tenant(), push.content.signal())?;
        let status = limit_status(admitted.limits().rate_limit_status, &push.content);
        self.read_and_store(admitted, push).await.map_err(|error| match error.reason() {
            Reason::OverLimit => PushError::Limited { error: Box::new(error), status },
            _ => error,
        })
    }

    async fn read_and_store(
        self: &Arc<Self>,
        admitted: TenantAccess<WriteAccess>,
        push: PushRequest,
    ) -> Result<PushResult, PushError> {
        let tenant = self.tenant_states.get_or_create(admitted.tenant(), admitted.limits().ingestion_burst.0);
        let mut claim = InflightClaim::new(Arc::clone(&self.budget), admitted.tenant().clone(), Arc::clone(&tenant));
        let PushRequest { content, encoding, headers, body, may_linger, has_verdicts } = push;
        let mut body = read_body(&headers, body, &admitted, &mut claim, self.settings.read_timeout)
            .instrument(child_span!("receive body", tenant = admitted.tenant().as_str()))
            .await?;
        claim_decoded(&content, &admitted, &mut claim)?;
        add_to_counter(&self.counters.bytes_received, body.len() as u64 + content.decoded_bytes());
        let (body, encoding) = match content {
            PushContent::Otlp { protocol: OtlpProtocol::Grpc, .. } => {
                let (_, encoding) = grpc::read_message(&body, encoding).map_err(PushError::Body)?;
                body.advance(grpc::HEADER_BYTES);
                (body, encoding)
            }
            _ => (body, encoding),
        };
        let received = body.len() as u64;
        let len = declared_len(encoding, &content, &body);
        // A small body that does not declare its length can still decompress to the limit.
        let is_small = len.is_some_and(|len| received + len * content.growth_factor() < self.settings.offload.0);
        let offload = (!is_small).then(|| admitted.tenant().clone());
        let this = Arc::clone(self);
        let admits = admitted.clone();
        let push = ReceivedPush { content, encoding, body, has_verdicts };
        let work = move || this.prepare(&admits, &tenant, push, claim);
        let checking = self.run_check(offload.as_ref(), work);
        let mut preparation = checking.instrument(child_span!("check rows", bytes = len.unwrap_or(received))).await?;

        loop {
            match preparation {
                PreparationResult::Ready(claim, prepared) => {
                    return self.append_batches(&admitted, claim, prepared, may_linger).await;
                }
                PreparationResult::Deduplicated(pushed) => return Ok(pushed),
                PreparationResult::NeedsElection(claim, translated, pushed) => {
                    let mut decisions = Vec::new();
                    for from in &pushed.replicas {
                        decisions
                            .push(self.replica_elector.decide(admitted.tenant(), from, &admitted.limits().ha).await?);
                    }
                    let this = Arc::clone(self);
                    let admits = admitted.clone();
                    let work = move || this.deduplicate(&admits, translated, &pushed, &decisions, has_verdicts, claim);
                    preparation = self.run_check(offload.as_ref(), work).await?;
                }
            }
        }
    }

    /// Runs CPU work of about 1 ms per megabyte: here, or on a blocking thread in the share of the tenant `offload`.
    pub(crate) async fn run_check<T: Send + 'static>(
        &self,
        offload: Option<&TenantId>,
        work: impl FnOnce() -> Result<T, PushError> + Send + 'static,
    ) -> Result<T, PushError> {
        let Some(tenant) = offload else { return work() };
        let permit = self.check_permits.acquire(tenant.as_str()).await;
        // The work holds the permit, because it goes on if the client disconnects.
        let done = tokio::task::spawn_blocking(move || (work(), permit).0).await;
        done.map_err(|_| PushError::Internal("checking the push failed"))?
    }

    /// Decompresses and checks a body and divides it into batches. Stops early if the replica is not elected, or if
    /// that is not known yet.
    fn prepare(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        tenant: &TenantState,
        ReceivedPush { content, encoding, body, has_verdicts }: ReceivedPush,
        mut claim: InflightClaim,
    ) -> Result<PreparationResult, PushError> {
        // A pause may have begun while this push waited for a thread.
        self.overloads.check(admitted.tenant(), content.signal())?;
        let received = body.len() as u64;
        // Check the declared length first, so that refusing a push costs no decompression. Claim memory before the rate
        // is charged, so that a push that must be retried for lack of memory is charged once.
        let stated =
            declared_len(encoding, &content, &body).filter(|len| *len <= admitted.limits().max_push_inflated.0);
        if let Some(len) = stated {
            claim.grow_to(received + len)?;
            let charged = if let PushContent::Lines(lines) = &content { &lines.charged } else { &OnceLock::new() };
            if charged.get().is_none() {
                self.enforce_rate(admitted, tenant, len)?;
                charged.get_or_init(|| ());
            }
        }
        let inflated = inflate_body(encoding, &content, body, admitted)?;
        let len = inflated.body.len() as u64 + content.decoded_bytes();
        if stated.is_none() {
            claim.grow_to(received + len)?;
            self.enforce_rate(admitted, tenant, len)?;
        }
        add_to_counter(&self.counters.bytes_inflated, len);
        let translated = translate(content, inflated, admitted, &self.redactors, &self.counters)?;
        if translated.is_new {
            claim.grow_to(received + len + translated.body.len() as u64)?;
        }

        let ha = &admitted.limits().ha;
        let Some(pushed) = PushedReplicas::read(&translated, ha, unix_millis()).map_err(PushError::Body)? else {
            let (claim, prepared) = self.check_and_batch(admitted, translated, has_verdicts, claim)?;
            return Ok(PreparationResult::Ready(claim, prepared));
        };
        let local = pushed.replicas.iter().map(|from| self.replica_elector.decide_locally(admitted.tenant(), from, ha));
        match local.collect::<Option<Vec<_>>>() {
            Some(decisions) => self.deduplicate(admitted, translated, &pushed, &decisions, has_verdicts, claim),
            None => Ok(PreparationResult::NeedsElection(claim, translated, pushed)),
        }
    }

    /// Removes the samples that other replicas store, and prepares the rest.
    fn deduplicate(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        mut translated: TranslatedPush,
        pushed: &PushedReplicas,
        decisions: &[ReplicaDecision],
        has_verdicts: bool,
        claim: InflightClaim,
    ) -> Result<PreparationResult, PushError> {
        let DuplicateRows { counts, explanation } = pushed.apply(decisions, &mut translated, &admitted.limits().ha)?;
        self.counters.discarded.count_unreported(DiscardReason::ReplicaNotElected, counts.samples + counts.histograms);

        // Senders of remote write 2.0 take samples that were not written for a failure, so the duplicates count too.
        if explanation.is_some() {
            let result = PushResult { written: counts, deduplicated: explanation, ..PushResult::default() };
            return Ok(PreparationResult::Deduplicated(result));
        }
        let (claim, mut prepared) = self.check_and_batch(admitted, translated, has_verdicts, claim)?;
        prepared.written.samples += counts.samples;
        prepared.written.histograms += counts.histograms;
        prepared.written.exemplars += counts.exemplars;
        Ok(PreparationResult::Ready(claim, prepared))
    }

    /// Checks a body and divides it into batches.
    fn check_and_batch(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        translated: TranslatedPush,
        has_verdicts: bool,
        mut claim: InflightClaim,
    ) -> Result<(InflightClaim, PreparedPush), PushError> {
        let body_shard = translated.body_shard.clone();
        let checked = self.check_push(admitted, translated, has_verdicts)?;
        // Relabeling can make labels longer.
        let bytes = checked.body.len() as u64;
        claim.grow_to(bytes)?;
        let signal = checked.format.signal();
        let rows = u64::from(checked.rows);
        let written = checked.written;
        let refused = checked.refused.clone();
        let batches =
            if checked.is_empty { Vec::new() } else { self.route_push(admitted, checked, body_shard.as_deref())? };
        claim.shrink_to(batches.iter().map(|routed| routed.batch.payload.len() as u64).sum());
        Ok((claim, PreparedPush { batches, signal, rows, bytes, written, refused }))
    }

    fn enforce_rate(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        tenant: &TenantState,
        len: u64,
    ) -> Result<(), PushError> {
        let limits = admitted.limits();
        let Some(rate) = limits.ingestion_rate else { return Ok(()) };
        let burst = limits.ingestion_burst;
        tenant.token_bucket.take_tokens(len, rate.0, burst.0).map_err(|retry_after| PushError::RateExceeded {
            tenant: admitted.tenant().clone(),
            rate,
            burst,
            len: ByteSize(len),
            retry_after,
        })?;
        self.tenant_states.has_news.notify_one();
        Ok(())
    }

    fn check_push(
        &self,
        admitted: &TenantAccess<WriteAccess>,
        TranslatedPush { kind, sent_unit, body, payload, refused, .. }: TranslatedPush,
        has_verdicts: bool,
    ) -> Result<CheckedPush, PushError> {
        let signal = kind.format().signal();
        let retention = &self.retention.of_tenant(admitted.tenant(), &admitted.limits().retention);
        let times = TimeRules::new(self.clock.now(), admitted.limits(), retention, signal, sent_unit);
        let shorter = ShorterRetentions::new(retention, signal, times.now_millis());
        let Distributor { known_series, counters, .. } = self;
        let rules = CheckContext { admitted, known_series, counters, retention, times, shorter, has_verdicts };
        let mut checked = match kind {
            PushKind::NoLines => CheckedPush::without_lines(),
            PushKind::Loki => loki_check::check(body, payload, &rules)?,
            PushKind::RemoteWrite(version) => remote_write_check::check(body, payload, version, &rules)?,
            PushKind::Spans => span_check::check(body, payload, &rules)?,
        };
        checked.refused.merge_earlier(refused);
        Ok(checked)
    }

    /// Stores the batches, and counts what the shards have refused.
    async fn append_batches(
        self: &Arc<Self>,
        admitted: &TenantAccess<WriteAccess>,
        claim: InflightClaim,
        prepared: PreparedPush,
        may_linger: bool,
    ) -> Result<PushResult, PushError> {
        let tenant = admitted.tenant();
        let PreparedPush { batches, signal, mut rows, bytes, mut written, mut refused } = prepared;
        let claim = Arc::new(claim);
        let scheduled = if may_linger { self.shard_queues.schedule_push() } else { None };
        let send_at = scheduled.as_ref().and_then(|scheduled| scheduled.send_at);
        for outcome in self.deliver_batches(admitted, batches, &claim, send_at).await? {
            if let Some(why) = outcome.overload {
                self.overloads.begin(tenant, signal, &why);
                return Err(PushError::Overloaded { why });
            }
            for refusal in outcome.refused {
                let count = u64::from(refusal.count);
                rows = rows.saturating_sub(count);
                // Leaders do not report the type of refused samples. Count them as floats first, which are far more
                // frequent.
                let floats = count.min(written.samples);
                written.samples -= floats;
                written.histograms = written.histograms.saturating_sub(count - floats);
                refused.add(DiscardReason::from_shard_reason(&refusal.reason), count, || refusal.text);
            }
        }
        record_refused_rows(self, tenant, &refused);
        let count = refused.rows.total();
        add_to_counter(&self.counters.rows_refused, count);
        self.counters.discarded.count(&refused.rows);
        self.counters.discarded.count_unreported(DiscardReason::Relabeled, refused.dropped_by_rules);
        self.counters.rows_stored.add(signal, rows);
        self.counters.by_tenant.update(tenant.as_str(), |counters| counters.count_stored(signal, bytes, rows));
        let all = rows + count;
        let reasons = refused.rows.summary().map_or(String::new(), |reasons| format!("{reasons}: "));
        let refused = refused.first_error().map(|first| match all {
            0..=1 => first,
            _ => format!("{first} ({reasons}{count} of {all} rows refused)"),
        });
        Ok(PushResult { written, refused, refused_rows: count, deduplicated: None })
    }
}
