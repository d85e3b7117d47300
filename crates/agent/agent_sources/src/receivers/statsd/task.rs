//! The task that receives datagrams, and the one that writes samples.

use super::aggregator::{StatsdAggregator, StatsdSender};
use super::held_datagrams::HeldDatagrams;
use super::line::LineError;
use super::sockets::{MAX_DATAGRAM_BYTES, StatsdSockets};
use crate::receivers::problems::TenantProblems;
use crate::receivers::senders::{SenderAddress, SenderDirectory, SenderError};
use agent_core::context::{SampleWriter, SourceContext, TenantPolicyError, TenantRequests};
use agent_core::status::{SourceStatus, StatusBoard};
use model::clock::unix_millis;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, interval_at};

const HELD_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// After a failure to receive, which only a lack of memory causes.
const ERROR_PAUSE: Duration = Duration::from_millis(100);
/// At a stop, waiting datagrams are read for at most this long.
const DRAIN_TIME: Duration = Duration::from_millis(500);
/// Other tasks get a turn after this much input, which is about a millisecond of work.
const BYTES_PER_TURN: usize = 32 << 10;
const MAX_CACHED_SENDERS: usize = 4096;
/// How much of a refused line its tenant is shown.
const MAX_QUOTED_BYTES: usize = 200;

pub struct StatsdTask {
    aggregator: StatsdAggregator,
    directory: SenderDirectory,
    /// Valid until the pods change.
    senders: HashMap<SenderAddress, Arc<StatsdSender>>,
    held: HeldDatagrams,
    board: StatusBoard,
    problems: TenantProblems,
    accepted_lines: u64,
}

impl StatsdTask {
    pub fn new(aggregator: StatsdAggregator, directory: SenderDirectory, board: &StatusBoard) -> StatsdTask {
        StatsdTask {
            aggregator,
            directory,
            senders: HashMap::new(),
            held: HeldDatagrams::default(),
            board: board.clone(),
            problems: TenantProblems::new(board, "statsd"),
            accepted_lines: 0,
        }
    }

    pub fn spawn(self, sockets: StatsdSockets, period: Duration, context: &SourceContext) {
        let status = context.status.register("statsd", "statsd", &sockets.describe(), None);
        let (output, intervals) = mpsc::channel(1);
        let mut stop = context.node.stop_signal();
        context.node.spawn("statsd writer", write_samples(intervals, context.samples.clone(), period));
        context.node.spawn("statsd", async move { self.run(sockets, period, output, status, stop.wait()).await });
    }

    async fn run(
        mut self,
        mut sockets: StatsdSockets,
        period: Duration,
        output: mpsc::Sender<TenantRequests>,
        status: SourceStatus,
        stop: impl Future<Output = ()>,
    ) {
        let mut stop = std::pin::pin!(stop);
        let mut buffer = vec![0; MAX_DATAGRAM_BYTES + 1];
        let mut flushes = interval_at(Instant::now() + period, period);
        let mut held_checks = interval(HELD_CHECK_INTERVAL);
        flushes.set_missed_tick_behavior(MissedTickBehavior::Delay);
        held_checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut turn_bytes = 0;
        loop {
            tokio::select! {
                biased;
                () = &mut stop => break,
                () = self.directory.changed() => {
                    self.senders.clear();
                    self.release_held(false);
                }
                _ = held_checks.tick(), if !self.held.is_empty() => self.release_held(false),
                // While the disk keeps the writer busy, the interval just gets longer.
                _ = flushes.tick() => if let Ok(room) = output.try_reserve() {
                    room.send(self.flush(&mut sockets, &status));
                },
                received = sockets.receive(&mut buffer) => match received {
                    Ok((len, sender)) => {
                        self.accept(sender, &buffer[..len]);
                        turn_bytes += len;
                    }
                    Err(error) => {
                        status.record_error(format_args!("cannot receive: {error}"));
                        tokio::time::sleep(ERROR_PAUSE).await;
                    }
                },
            }
            if turn_bytes >= BYTES_PER_TURN {
                turn_bytes = 0;
                tokio::task::yield_now().await;
            }
        }
        self.drain(&sockets, &mut buffer);
        // The writer ends only after this task.
        let _ = output.send(self.flush(&mut sockets, &status)).await;
    }

    fn drain(&mut self, sockets: &StatsdSockets, buffer: &mut [u8]) {
        let deadline = Instant::now() + DRAIN_TIME;
        while Instant::now() < deadline
            && let Some((len, sender)) = sockets.receive_now(buffer)
        {
            self.accept(sender, &buffer[..len]);
        }
        self.release_held(true);
    }

    fn accept(&mut self, address: SenderAddress, datagram: &[u8]) {
        let time = unix_millis();
        // A gauge depends on the order, so nothing overtakes held datagrams.
        let sender = match self.held.contains(address) {
            true => Err(SenderError::Unknown(address)),
            false => self.find_current_sender(address, time),
        };
        let may_become_known = matches!(sender, Err(SenderError::Unknown(SenderAddress::Ip(_))));
        if !(may_become_known && self.held.push(address, datagram, time)) {
            self.process(sender, datagram, time);
        }
    }

    fn find_current_sender(&mut self, address: SenderAddress, now: i64) -> Result<Arc<StatsdSender>, SenderError> {
        if let Some(sender) = self.senders.get(&address) {
            return Ok(Arc::clone(sender));
        }
        let sender = self.find_sender(address, now)?;
        if self.senders.len() >= MAX_CACHED_SENDERS {
            self.senders.clear();
        }
        // The address of a pod that has ended is free for the next one.
        if !sender.identity.pod.as_ref().is_some_and(|pod| pod.is_finished()) {
            self.senders.insert(address, Arc::clone(&sender));
        }
        Ok(sender)
    }

    fn find_sender(&self, address: SenderAddress, time: i64) -> Result<Arc<StatsdSender>, SenderError> {
        let identity = self.directory.identify(address, time / 1000)?;
        Ok(Arc::new(self.aggregator.describe_sender(address, identity)))
    }

    /// Processes the held datagrams whose sender is known by now, or that can wait no longer.
    fn release_held(&mut self, is_last_call: bool) {
        for address in self.held.senders() {
            while let Some(oldest) = self.held.oldest(address) {
                let sender = self.find_sender(address, oldest.time);
                if matches!(sender, Err(SenderError::Unknown(_))) && !oldest.is_overdue() && !is_last_call {
                    break;
                }
                if let Some(datagram) = self.held.pop_oldest(address) {
                    self.process(sender, &datagram.bytes, datagram.time);
                }
            }
        }
    }

    fn process(&mut self, sender: Result<Arc<StatsdSender>, SenderError>, datagram: &[u8], time: i64) {
        let sender = match sender {
            Ok(sender) => sender,
            Err(SenderError::NoTenant(TenantPolicyError::Dropped)) => return,
            Err(error) => {
                let lines = datagram.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).count();
                self.board.count_lost_rows(None, "unknown_sender", lines as u64);
                return self.problems.report(None, error);
            }
        };
        let tenant = sender.identity.tenant.as_ref();
        if datagram.len() > MAX_DATAGRAM_BYTES {
            self.board.count_lost_bytes(tenant, "too_large", datagram.len() as u64);
            return self.problems.report(tenant, format_args!("a datagram has over {MAX_DATAGRAM_BYTES} bytes"));
        }
        let refuse = |line: &str, error: LineError| {
            self.board.count_lost_rows(tenant, error.loss_reason(), 1);
            let line = &line[..line.floor_char_boundary(MAX_QUOTED_BYTES)];
            self.problems.report(tenant, format_args!("a StatsD line was dropped: {error}: {line:?}"));
        };
        self.accepted_lines += self.aggregator.add_datagram(&sender, datagram, time, refuse);
    }

    fn flush(&mut self, sockets: &mut StatsdSockets, status: &SourceStatus) -> TenantRequests {
        let drops = sockets.take_drops();
        if drops > 0 {
            self.board.count_lost_rows(None, "statsd_overflow", drops);
            let advice = "raise net.core.rmem_max, or let clients buffer or sample";
            self.problems.report(None, format_args!("the kernel has dropped {drops} datagrams; {advice}"));
        }
        status.record_success(std::mem::take(&mut self.accepted_lines));
        self.problems.remove_old();
        self.aggregator.flush(unix_millis(), |uid| self.directory.has_pod_ended(uid))
    }
}

/// Apart from the receiving task, which must not wait for the disk.
async fn write_samples(mut intervals: mpsc::Receiver<TenantRequests>, writer: SampleWriter, period: Duration) {
    let mut live = writer.live_series(period);
    while let Some(requests) = intervals.recv().await {
        live.write(requests).await;
    }
}
