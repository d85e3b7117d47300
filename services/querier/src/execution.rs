//! Runs queries on the read pool, within the tenant's limits, and stops them when the client disconnects.

pub mod answer_size;
pub mod query_context;
mod query_deadline;
pub mod query_log;
pub mod request_scope;
pub mod running_queries;

use crate::backends::QueryBackends;
use crate::error::QueryError;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::execution::query_deadline::QueryDeadline;
use crate::execution::query_log::QueryLog;
use crate::execution::request_scope::RequestKind;
use crate::execution::running_queries::RunningQueries;
use crate::federation::FederatedRows;
use crate::federation::combined_limits::combine_limits;
use crate::metric_rows::count_history::RuleSamples;
use crate::object_cache::head_parts::HeadPartName;
use crate::object_cache::object_alias::stored_name;
use crate::read_control::partial_response::PartialResponse;
use crate::read_control::read_budget::ReadBudget;
use crate::read_control::read_counters::ReadCounters;
use crate::rows::tenant_rows::TenantScope;
use crate::trace_rows::TraceRows;
use crate::uncounted_lines::UncountedReader;
use model::clock::unix_millis;
use model::{QueryMemory, Reason};
use node::{ComputePools, ReadPermit};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use telemetry::child_span;
use tenancy::{ReadAccess, TenantAccess, TenantLimits};
use tokio::runtime::Handle;
use tracing::Instrument;

/// Options of one request.
#[derive(Debug, Clone, Copy, Default)]
pub struct QueryOptions {
    /// Fail instead of leaving out rows that cannot be read.
    pub require_complete: bool,
    /// The client has not said whether it accepts a partial answer. Errors then say how to ask for one, and a loss that
    /// the operator has chosen is only a warning.
    pub is_default_choice: bool,
    /// Answer even so if the catalog has a gap. It lasts until an operator acts, and may concern every tenant.
    pub allows_gaps: bool,
    /// Fail if a shard has no leader, even if the answer may lack damaged objects.
    pub needs_heads: bool,
    /// Leave out the rows of a backlog of the encoders instead of waiting for them.
    pub skips_backlog: bool,
    /// Read only the rows of heads, without a warning about the others.
    pub skips_objects: bool,
    pub rule_samples: RuleSamples,
    /// Add the lines that the count of an exact rule lacks to the samples of its metric.
    pub adds_uncounted_lines: bool,
    /// A timeout shorter than the tenant's limit.
    pub timeout: Option<Duration>,
    /// Do not evaluate again without an unreadable object, because output was already sent.
    pub no_retry: bool,
}

/// The maximum number of unreadable objects that one answer can leave out.
const MAX_UNREADABLE_OBJECTS: usize = 20;
/// How long to wait for a query after its deadline. Its loops check for cancellation every few milliseconds; one that
/// waits for a peer may check less often, and the client does not wait for that.
const CANCEL_GRACE: Duration = Duration::from_millis(500);

/// Runs the queries of one querier.
pub struct QueryExecutor {
    pub backends: Arc<QueryBackends>,
    pub compute: ComputePools,
    pub query_log: QueryLog,
    pub running: RunningQueries,
}

impl QueryExecutor {
    /// Waits for a read permit of the tenant, then runs `work`. Returns its result, and warnings about missing rows. If an
    /// object cannot be read, `work` runs again with what is left of it.
    pub async fn run_query<T: Send + 'static>(
        &self,
        admitted: Vec<TenantAccess<ReadAccess>>,
        options: QueryOptions,
        work: QueryWork<T>,
    ) -> Result<(T, Vec<String>), QueryError> {
        let started = Instant::now();
        let limits = combine_limits(&admitted);
        let timeout = limits.query_timeout.min(options.timeout.unwrap_or(Duration::MAX));
        let timeout_name = if timeout < limits.query_timeout { "timeout" } else { "limits.query_timeout" };
        let deadline = QueryDeadline::new(timeout);
        let partials: Vec<Arc<PartialResponse>> = admitted
            .iter()
            .map(|_| {
                Arc::new(
                    PartialResponse::new(options.require_complete)
                        .by_default(options.is_default_choice)
                        .allow_gaps(options.allows_gaps)
                        .need_heads(options.needs_heads)
                        .skip_backlog(options.skips_backlog)
                        .skip_objects(options.skips_objects),
                )
            })
            .collect();
        let mut context = self.new_context(&admitted, &partials, limits, &deadline);
        if options.rule_samples != RuleSamples::All {
            context.metrics = context.metrics.with_rule_samples(options.rule_samples);
        }
        if options.adds_uncounted_lines {
            let uncounted = UncountedReader::new(context.spare_threads.clone(), context.counters.clone(), timeout);
            context.metrics = context.metrics.with_uncounted_lines(uncounted);
        }
        let context = Arc::new(context);
        let mut holder = permit_holder(&admitted);
        if options.skips_backlog {
            // The tenant's other queries keep their permits while they wait for a backlog.
            holder += "\nstatus";
        }
        if options.skips_objects {
            // Reads of a bucket that hangs can hold all shared permits, and the one that is reserved for the tenant.
            holder += "\nheads";
        }
        let mut query = self.query_log.start(&context);
        let registration = self.running.register(&context, deadline.waker());
        let mut attempt = async |work: QueryWork<T>| {
            let left = timeout.saturating_sub(started.elapsed());
            let permit = tokio::select! {
                permit = tokio::time::timeout(left, self.compute.read_permits().acquire(&holder)) => permit.ok(),
                () = registration.wait_until_stopped() => None,
            };
            let Some(permit) = permit else {
                return Err(QueryError::new(Reason::Timeout, "timeout while waiting for a read permit"));
            };
            registration.note_permit();
            query.waited.get_or_insert(started.elapsed());
            self.run_with_permit(permit, timeout.saturating_sub(started.elapsed()), work, context.clone())
                .instrument(query.span.clone())
                .await
        };
        let mut result = attempt(work.clone()).await;
        for _ in 0..if options.no_retry { 0 } else { MAX_UNREADABLE_OBJECTS } {
            let Some(object) = result.as_ref().err().and_then(QueryError::unreadable_object) else { break };
            let damaged = self.is_stored(object).await.then(|| object.to_owned());
            context.traces.forget_parts();
            result = attempt(match damaged {
                Some(object) => self.salvage_before(work.clone(), object, partials.clone()),
                None => work.clone(),
            })
            .await;
        }
        let result = match result {
            _ if registration.is_stopped() => Err(QueryError::stopped()),
            // After the deadline, other errors are only consequences of the cancellation.
            Err(error) if error.reason == Reason::Timeout || deadline.has_ended() => {
                let mut text = format!("the query took longer than {timeout:?} ({timeout_name})");
                if query.waited.is_none() {
                    text += ": it waited all that time, because other queries of its tenant are running";
                }
                Err(QueryError::new(Reason::Timeout, text))
            }
            Err(error) => Err(error),
            Ok(answer) => Ok((answer, collect_warnings(&partials))),
        };
        // The text of an error can quote rows, which must not reach the tenant `ouro`.
        query.outcome =
            Some(result.as_ref().map(drop).map_err(|error| transport::status::http_status(error.reason).to_string()));
        result
    }

    fn new_context(
        &self,
        admitted: &[TenantAccess<ReadAccess>],
        partials: &[Arc<PartialResponse>],
        limits: Arc<TenantLimits>,
        deadline: &QueryDeadline,
    ) -> QueryContext {
        let cancelled = deadline.cancellation();
        let memory = self.request_account(&limits);
        let budget = ReadBudget::with_account(&memory, limits.query_bytes, cancelled.clone());
        let scope = |(admitted, partial): (_, &Arc<PartialResponse>)| {
            self.tenant_scope(admitted, budget.clone(), partial.clone())
        };
        let scopes: Vec<TenantScope> = admitted.iter().zip(partials).map(scope).collect();
        let counters = Arc::new(ReadCounters::default());
        QueryContext {
            logs: FederatedRows::new(&scopes, budget.clone(), counters.clone()),
            metrics: FederatedRows::new(&scopes, budget.clone(), counters.clone()),
            traces: TraceRows::new(&scopes, budget.clone(), self.compute.spare_core_fn()),
            tenants: scopes.into_iter().map(|scope| scope.tenant).collect(),
            budget,
            counters,
            scan_stats: Arc::default(),
            limits,
            cancelled,
            spare_threads: self.compute.spare_core_fn(),
            memory,
        }
    }

    /// Returns the memory account of the current request, to which `limits` apply from now on.
    pub fn request_account(&self, limits: &TenantLimits) -> Arc<QueryMemory> {
        let account = request_scope::request_account(self.compute.memory());
        account.restrict(limits.query_memory);
        account
    }

    /// Must be called within the Tokio runtime.
    pub fn tenant_scope(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        budget: Arc<ReadBudget>,
        partial: Arc<PartialResponse>,
    ) -> TenantScope {
        TenantScope {
            backends: self.backends.clone(),
            tenant: admitted.tenant().clone(),
            limits: admitted.limits().clone(),
            now_ms: unix_millis(),
            budget,
            partial,
            runtime: Handle::current(),
            has_other_tenants: false,
        }
    }

    /// Runs `work` with a permit. Waits for it no longer than `left` and [`CANCEL_GRACE`].
    async fn run_with_permit<T: Send + 'static>(
        &self,
        permit: ReadPermit,
        left: Duration,
        work: QueryWork<T>,
        context: Arc<QueryContext>,
    ) -> Result<T, QueryError> {
        let span = child_span!("evaluate");
        let running = self.compute.read(permit, move || span.in_scope(|| work(&context)));
        let late = |_| QueryError::new(Reason::Timeout, "the query did not stop after its deadline");
        tokio::time::timeout(left.saturating_add(CANCEL_GRACE), running).await.map_err(late)?
    }

    /// False for a part of a head, and for an object that was merged while the query ran. Their rows are elsewhere now.
    async fn is_stored(&self, object: &str) -> bool {
        HeadPartName::parse(object).is_none()
            && self.backends.catalog.newest().await.ok().is_none_or(|catalog| catalog.contains(stored_name(object)))
    }

    /// Returns work that first salvages an object for each tenant of the query.
    fn salvage_before<T: 'static>(
        &self,
        work: QueryWork<T>,
        object: String,
        partials: Vec<Arc<PartialResponse>>,
    ) -> QueryWork<T> {
        let backends = self.backends.clone();
        Arc::new(move |context| {
            for (tenant, partial) in context.tenants.iter().zip(&partials) {
                backends.object_readers.salvage(&object, tenant, partial)?;
            }
            work(context)
        })
    }
}

/// Returns the name under which read permits are shared. A query of several tenants counts for the first one by name,
/// so that other combinations of tenants do not get additional permits.
fn permit_holder(admitted: &[TenantAccess<ReadAccess>]) -> String {
    let tenant = admitted.iter().map(|admitted| admitted.tenant().as_str()).min().unwrap_or("");
    match request_scope::request_kind() {
        RequestKind::Query => tenant.to_owned(),
        // Tenant names have no line breaks.
        kind => format!("{tenant}\n{kind:?}"),
    }
}

/// Returns the warnings of all tenants without duplicates.
fn collect_warnings(partials: &[Arc<PartialResponse>]) -> Vec<String> {
    let all: BTreeSet<String> = partials.iter().flat_map(|partial| partial.warnings()).collect();
    all.into_iter().collect()
}
