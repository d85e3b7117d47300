//! The clients: they write, read and delete rows, tell the model, and compare each read with it.

use super::retention_model::{APPS, RowSource, SIGNALS, TENANTS};
use super::row_formats::{app_selector, build_batch, page_rows, series_rows, tenant_id};
use super::row_model::{ModelDelete, ModelRow, NEVER, ObservedRead};
use super::run_state::LifecycleRun;
use crate::clients::append_until_answered;
use crate::wall_clock::true_ms;
use control::deletes::{DeleteCommand, DeleteReply};
use distributor::{LeaderAppender, ShardAppender};
use integrity::loss_marker::is_loss_marker;
use mesh::ShardDirectory;
use model::clock::unix_millis;
use model::{ShardId, Signal};
use node::TaskGate;
use querier::simulation::SimulatedQuerier;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::task::JoinSet;
use tokio::time::sleep;

#[derive(Clone, Copy, PartialEq)]
pub enum RowView {
    /// What the tenant sees.
    Visible,
    /// What it would see if its retention were lifted now.
    Stored,
}

/// Writers use the clock of the distributor, as a ruler uses its own, and the others that of the querier.
pub fn start_clients(run: &Arc<LifecycleRun>, distributor: &ShardDirectory) -> JoinSet<()> {
    let mut clients = JoinSet::new();
    for signal in SIGNALS {
        let leaders = LeaderAppender::new(distributor.clone());
        clients.spawn(TaskGate::for_process("d0").wrap_future(write_repeatedly(run.clone(), leaders, signal)));
    }
    let querier = TaskGate::for_process("q0");
    clients.spawn(querier.wrap_future(read_repeatedly(run.clone())));
    if run.sim.random.happens(650) {
        clients.spawn(querier.wrap_future(delete_repeatedly(run.clone())));
    }
    clients
}

fn draw_source(run: &LifecycleRun, signal: Signal) -> RowSource {
    RowSource { tenant: run.sim.random.one_of(TENANTS), signal, app: run.sim.random.one_of(APPS) }
}

async fn write_repeatedly(run: Arc<LifecycleRun>, leaders: LeaderAppender, signal: Signal) {
    let random = &run.sim.random;
    let mut used_times = BTreeSet::new();
    while !run.is_stopping.load(Relaxed) {
        sleep(random.millis_in(100..900)).await;
        let shards: Vec<ShardId> = leaders.shards().shards(signal).collect();
        let Some(shard) = random.choose(&shards).copied() else { continue };
        let lateness = if random.happens(100) { random.in_range(0..20_000) } else { 0 };
        let time = unix_millis() - lateness as i64;
        // A series has one sample for each time.
        if used_times.insert(time) {
            let source = draw_source(&run, signal);
            let row = ModelRow { source, shard, time, sent_at: true_ms(), acked_at: NEVER, is_damaged: false };
            write_batch(&run, &leaders, row).await;
        }
    }
}

/// Writes some rows like `row`.
async fn write_batch(run: &LifecycleRun, leaders: &LeaderAppender, row: ModelRow) {
    let trace = &run.sim.trace;
    let first = run.model().rows.len();
    let numbers = first..first + run.sim.random.in_range(1..5) as usize;
    run.model().rows.resize(numbers.end, row.clone());

    let batch = build_batch(row.source, numbers.clone(), row.time);
    let is_sample = row.source.signal == Signal::Metrics;
    match append_until_answered(&run.sim, leaders, row.shard, batch).await {
        Some(_) if is_sample && row.sent_at <= run.clocks_wrong_until.load(Relaxed) => {
            return trace.count_event("batches refused while a clock was wrong", 0);
        }
        Some(why) => {
            return trace.record_violation(format!("row {first} was refused while all clocks were right: {why}"));
        }
        None => trace.add_count(if is_sample { "samples acked" } else { "lines acked" }, numbers.len() as u64),
    }

    let mut model = run.model();
    model.rows[numbers].iter_mut().for_each(|row| row.acked_at = true_ms());
    let is_a_day_ahead = |other: &ModelRow| other.time > row.time + 86_400_000 && other.source == row.source;
    if is_sample && model.rows.iter().any(is_a_day_ahead) {
        trace.add_count("samples acked after one from the future", 1);
    }
}

async fn read_repeatedly(run: Arc<LifecycleRun>) {
    let random = &run.sim.random;
    while !run.is_stopping.load(Relaxed) {
        sleep(random.millis_in(200..1800)).await;
        let view = random.one_of([RowView::Visible, RowView::Stored, RowView::Stored]);
        read_and_check(&run, &run.reader, random.one_of(TENANTS), random.one_of(SIGNALS), view).await;
    }
}

/// Returns the read if all heads and all undamaged objects have answered.
pub async fn read_and_check(
    run: &LifecycleRun,
    reader: &SimulatedQuerier,
    tenant: &'static str,
    signal: Signal,
    view: RowView,
) -> Option<ObservedRead> {
    let trace = &run.sim.trace;
    let id = tenant_id(tenant);
    let begun_at = true_ms();
    let retention = (view == RowView::Visible).then(|| (run.model().policies.current.clone(), unix_millis()));
    let limits = if view == RowView::Visible { run.limits.tenant_limits(&id) } else { Arc::default() };
    let answer = reader.read_rows(&id, signal, limits).await;
    let answer =
        answer.inspect_err(|error| trace.record_counted("reads failed", format!("a read failed: {error}"))).ok()?;

    let model = run.model();
    let is_intact = |name: &&String| !model.damaged_objects.contains(*name) && !is_loss_marker(name);
    if let Some(name) = answer.unreadable_objects.iter().find(is_intact) {
        // The catalog of an ingester that is cut off lists deleted objects. The last reads must succeed.
        trace.record_counted("reads failed", format!("a read failed at {name}"));
        return None;
    }
    trace.add_count("reads of damaged objects", answer.unreadable_objects.len() as u64);

    let rows = answer.pages.iter().flat_map(page_rows).chain(answer.series.iter().flat_map(series_rows)).collect();
    let missing_shards = answer.missing_shards;
    let read = ObservedRead {
        tenant,
        signal,
        begun_at,
        ended_at: true_ms(),
        retention,
        missing_shards,
        reports_loss: answer.reports_loss,
        rows,
    };
    let verdict = model.check_read(&read);
    verdict.violations.iter().take(1).for_each(|what| trace.record_violation(what));
    trace.add_count("rows that had to be read", verdict.required_rows);
    trace.add_count("rows that had to be hidden", verdict.hidden_rows);

    let is_complete = read.missing_shards.is_empty();
    trace.count_event(if is_complete { "reads" } else { "reads partial" }, read.rows.len() as u64);
    is_complete.then_some(read)
}

async fn delete_repeatedly(run: Arc<LifecycleRun>) {
    loop {
        sleep(run.sim.random.millis_in(2_000..8_000)).await;
        if run.is_stopping.load(Relaxed) {
            return;
        }
        request_deletion(&run).await;
    }
}

/// Requests the deletion of some recent rows, and may cancel that. A request without an answer may or may not apply.
async fn request_deletion(run: &LifecycleRun) {
    let random = &run.sim.random;
    let signal = random.one_of(SIGNALS);
    let source = draw_source(run, signal);
    let sent_at = true_ms();
    let created = run.querier.agreed_time_ms().await;
    // The API refuses an end after `created`.
    let end = created.min(true_ms()) - random.in_range(0..5_000) as i64;
    let start = end - random.in_range(1_000..20_000) as i64;
    let position = run.model().deletes.len();
    let delete = ModelDelete { source, times: start..=end, sent_at, accepted_at: NEVER, cancelled_at: NEVER };
    run.model().deletes.push(delete);

    let command = DeleteCommand::Request {
        tenant: tenant_id(source.tenant),
        signal,
        query: app_selector(source.app),
        start: start * signal.units_per_milli(),
        end: end * signal.units_per_milli(),
        created,
    };
    let Ok(DeleteReply::Accepted { request }) = run.reader.commit_delete(&command).await else { return };
    run.sim.trace.record_counted("delete requests accepted", format!("{} sent {request:?}", source.tenant));
    run.model().deletes[position].accepted_at = true_ms();

    if random.happens(400) {
        sleep(run.settings.delete_delay * random.in_range(3..13) as u32 / 10).await;
        cancel_deletion(run, position, request.version).await;
    }
}

async fn cancel_deletion(run: &LifecycleRun, position: usize, request: u64) {
    let trace = &run.sim.trace;
    let accepted_at = std::mem::replace(&mut run.model().deletes[position].accepted_at, NEVER);
    let RowSource { tenant, signal, .. } = run.model().deletes[position].source;
    let command = DeleteCommand::Cancel { tenant: tenant_id(tenant), signal, request, force: false };
    let reply = run.reader.commit_delete(&command).await;

    let delete = &mut run.model().deletes[position];
    match reply {
        Ok(DeleteReply::Done) => {
            trace.record_counted("delete requests cancelled", format!("delete request {request} is cancelled"));
            delete.cancelled_at = true_ms();
        }
        Ok(DeleteReply::Begun | DeleteReply::Processed) => {
            delete.accepted_at = accepted_at;
            let age = true_ms() - delete.sent_at;
            let delay = run.settings.delete_delay;
            if age < delay.as_millis() as i64 {
                trace
                    .record_violation(format!("delete request {request} began after {age} ms; the delay is {delay:?}"));
            }
        }
        _ => {}
    }
}
