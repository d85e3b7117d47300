//! Continuous load on a cluster while a test injects faults. Every query checks that no acked row is missing, and the
//! pauses between acks and between complete answers are measured.

mod core_reservation;
mod load_progress;
mod load_tasks;

use crate::client::wait_until;
use crate::ledger::RowLedger;
use crate::load_balancer::LoadBalancer;
use crate::process_cluster::ProcessCluster;
use crate::recovery::{FaultReport, RecoveryReport};
use load_progress::LoadProgress;
use load_tasks::LoadTenant;
use model::Role;
use model::clock::unix_seconds;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::task::JoinHandle;

/// The number of senders. Each has its own tenant.
const SENDER_COUNT: usize = 3;
/// Pause between two requests of one sender or reader.
pub const REQUEST_PAUSE: Duration = Duration::from_millis(20);

/// Running senders and readers. Dropping it stops them.
pub struct ClusterLoad {
    folder: PathBuf,
    name: String,
    pub distributors: LoadBalancer,
    pub queriers: LoadBalancer,
    progress: Arc<LoadProgress>,
    stop: Arc<AtomicBool>,
    tenants: Vec<Arc<LoadTenant>>,
    pause: Duration,
    senders: Vec<JoinHandle<RowLedger>>,
    readers: Vec<JoinHandle<()>>,
    current_fault: Option<String>,
    faults: Vec<FaultReport>,
}

/// The errors of all requests that failed and were retried.
#[derive(Debug)]
pub struct LoadFailures {
    pub pushes: Vec<String>,
    pub queries: Vec<String>,
}

impl ClusterLoad {
    /// Starts pushing and querying through all distributors and queriers of a running cluster, and returns once both
    /// succeed. `finish` saves a report in `folder`, which replaces an earlier one of this name.
    pub async fn start(folder: &str, name: &str, cluster: &ProcessCluster) -> ClusterLoad {
        let distributors = cluster.load_balancer(Role::Distributor);
        let queriers = cluster.load_balancer(Role::Querier);
        ClusterLoad::start_through(folder, name, REQUEST_PAUSE, distributors, queriers).await
    }

    /// Like `start`, through the given load balancers and with another pause between requests.
    pub async fn start_through(
        folder: &str,
        name: &str,
        pause: Duration,
        distributors: LoadBalancer,
        queriers: LoadBalancer,
    ) -> ClusterLoad {
        core_reservation::reserve_core().await;

        let folder = Path::new(folder).join("recovery");
        RecoveryReport::remove(&folder, name);
        distributors.wait_all_ready().await;
        queriers.wait_all_ready().await;
        let progress = Arc::new(LoadProgress::new(SENDER_COUNT));
        let stop = Arc::new(AtomicBool::new(false));
        let tenants: Vec<_> = (0..SENDER_COUNT).map(|n| Arc::new(LoadTenant::new(&format!("{name}-{n}")))).collect();
        let senders = tenants.iter().enumerate().map(|(n, tenant)| {
            let sender =
                load_tasks::PushTask { tenant: tenant.clone(), index: n, distributors: distributors.clone(), pause };
            tokio::spawn(sender.run(progress.clone(), stop.clone()))
        });
        let senders = senders.collect();
        let name = name.to_owned();
        let faults = Vec::new();
        let mut story = ClusterLoad {
            folder,
            name,
            distributors,
            queriers,
            progress,
            stop,
            tenants,
            pause,
            senders,
            readers: Vec::new(),
            current_fault: None,
            faults,
        };
        story.spawn_readers(story.queriers.clone(), true);
        story.wait_success().await;
        story
    }

    fn spawn_readers(&mut self, queriers: LoadBalancer, is_measured: bool) {
        for signal in model::Signal::INITIAL {
            let tenants = self.tenants.clone();
            let queriers = queriers.clone();
            let pause = self.pause;
            let reader = load_tasks::QueryTask { tenants, signal, queriers, pause, is_measured };
            self.readers.push(tokio::spawn(reader.run(self.progress.clone(), self.stop.clone())));
        }
    }

    /// Adds readers whose queries may fail. Their answers are checked, but not their failures or pauses.
    pub fn add_unmeasured_readers(&mut self, queriers: LoadBalancer) {
        self.spawn_readers(queriers, false);
    }

    /// Starts measuring pauses. Call it right before each fault; `what` describes the fault in the report.
    pub fn begin_fault(&mut self, what: &str) {
        self.progress.reset_pauses();
        self.current_fault = Some(what.to_owned());
    }

    /// Waits until all senders are acked and both signals are read completely again. Adds the pauses to the report.
    pub async fn wait_recovered(&mut self) {
        self.wait_success().await;
        let (writes, reads) = self.progress.longest_pauses();
        let what = self.current_fault.take().expect("begin_fault was called");
        println!("{}: {what}: writes paused {} ms, reads {} ms", self.name, writes.as_millis(), reads.as_millis());
        self.faults.push(FaultReport {
            what,
            writes_ms: writes.as_millis() as u64,
            reads_ms: reads.as_millis() as u64,
        });
    }

    /// Waits until each sender and reader has succeeded with a request that started after this call.
    pub async fn wait_success(&self) {
        let mark = self.progress.mark();
        wait_until("all pushes are acked and all queries complete", async || {
            self.progress.assert_no_violations();
            self.progress.all_succeeded_since(mark)
        })
        .await;
    }

    /// Returns the errors so far.
    pub fn failures(&self) -> LoadFailures {
        let (pushes, queries) = self.progress.errors();
        LoadFailures { pushes, queries }
    }

    /// Stops the load, checks that each acked row can be read exactly once, and saves the report. Returns the errors.
    pub async fn finish(mut self) -> LoadFailures {
        assert!(
            self.current_fault.is_none(),
            "wait_recovered was not called after this fault: {:?}",
            self.current_fault
        );
        self.wait_success().await;
        self.stop.store(true, Relaxed);
        let mut ledger = RowLedger::default();
        for sender in self.senders.drain(..) {
            ledger.merge(sender.await.expect("a sender ends"));
        }
        for reader in self.readers.drain(..) {
            reader.await.expect("a reader ends");
        }
        self.progress.assert_no_violations();
        let (_, client) = self.queriers.pick().expect("a querier is ready");
        ledger.check_rows(client, &format!("{}, after the load", self.name)).await;
        let (lines, samples) = ledger.acked_rows();
        let (pushes, queries) = self.progress.request_counts();
        let faults = std::mem::take(&mut self.faults);
        let report = RecoveryReport {
            story: self.name.clone(),
            at: unix_seconds(),
            rows: lines + samples,
            pushes,
            queries,
            faults,
        };
        println!("{}: {} rows, pushes {:?}, queries {:?}", report.story, report.rows, report.pushes, report.queries);
        report.save(&self.folder);
        let failed = self.failures();
        failed.pushes.iter().chain(&failed.queries).for_each(|why| println!("  retried: {why}"));
        failed
    }
}

impl LoadFailures {
    /// Panics if a push or a query failed.
    #[track_caller]
    pub fn assert_none(&self) {
        self.assert_no_push_failed();
        let queries = &self.queries;
        assert!(queries.is_empty(), "{} queries failed: {:#?}", queries.len(), &queries[..queries.len().min(3)]);
    }

    /// Panics if a push failed.
    #[track_caller]
    pub fn assert_no_push_failed(&self) {
        let pushes = &self.pushes;
        assert!(pushes.is_empty(), "{} pushes failed: {:#?}", pushes.len(), &pushes[..pushes.len().min(3)]);
    }
}

impl Drop for ClusterLoad {
    fn drop(&mut self) {
        self.stop.store(true, Relaxed);
    }
}
