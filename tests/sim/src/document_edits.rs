//! Two queriers edit the same documents during the faults of the cluster.
//!
//! Each edit adds its own name to two lists. Every confirmed read must find them equal, with all acked names.
//! A writer pushes rows meanwhile, because their flushes share the control group with the edits.

use crate::scenario::{self, RunOutcome};
use crate::simulation::{self, Simulation};
use crate::{clients, faults};
use anyhow::Result;
use documents::{DocumentError, DocumentKind, DocumentOwner, SavedDocument, SavedDocuments};
use model::{Reason, Role, TenantId, lock};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// The control group has the body of the first, and the bucket that of the second.
const KINDS: [DocumentKind; 2] = [DocumentKind::Objective, DocumentKind::Search];
const ID: &str = "names";
const EDITORS_PER_QUERIER: usize = 2;

#[derive(Default)]
struct EditProgress {
    acked: Mutex<BTreeSet<String>>,
    is_stopping: Arc<AtomicBool>,
}

/// Runs one seed, with its disks in `folder`. `shown` prints all events.
pub fn run_seed(seed: u64, folder: &Path, shown: bool) -> Result<RunOutcome> {
    scenario::simulate(seed, folder, shown, simulation::fault_profile(seed), run_editors)
}

async fn run_editors(sim: &Simulation) -> Result<()> {
    let mut queriers = Vec::new();
    for name in ["q0", "q1"] {
        queriers.push(SavedDocuments::new(&clients::join_cluster(sim, name, Role::Querier)?, sim.bucket.open_store()));
    }
    let distributor = clients::join_cluster(sim, "d0", Role::Distributor)?;
    let row_querier = clients::join_cluster(sim, "q2", Role::Querier)?;
    faults::start_all_missing(sim).await;
    scenario::wait_healthy(sim).await;

    let progress = Arc::new(EditProgress::default());
    let mut tasks = JoinSet::new();
    tasks.spawn(clients::write_batches(sim.clone(), distributor, 0, progress.is_stopping.clone()));
    for querier in &queriers {
        for _ in 0..EDITORS_PER_QUERIER {
            tasks.spawn(edit_repeatedly(sim.clone(), querier.clone(), progress.clone()));
        }
    }

    faults::inject_faults(sim, sim.random.millis_in(15_000..40_000)).await;
    faults::end_faults(sim).await;
    scenario::wait_healthy(sim).await;
    progress.is_stopping.store(true, Relaxed);
    scenario::wait_for_clients(sim, tasks).await;
    scenario::check_all_rows(sim, &clients::new_reader(sim, row_querier)).await;
    Ok(())
}

/// Ends only after an edit and a check that have begun in the recovered cluster.
async fn edit_repeatedly(sim: Simulation, querier: SavedDocuments, progress: Arc<EditProgress>) {
    loop {
        sleep(sim.random.millis_in(50..2000)).await;
        let is_last = progress.is_stopping.load(Relaxed);
        match add_name(&sim, &querier, &progress).await {
            Ok(()) if is_last => return,
            Ok(()) => sim.trace.count_event("edits checked", 0),
            Err(error) if error.reason() == Reason::Unavailable => sim.trace.count_event("edits failed", 0),
            Err(error) => return sim.trace.record_violation(sim.format_error(&error)),
        }
    }
}

async fn add_name(sim: &Simulation, querier: &SavedDocuments, progress: &EditProgress) -> Result<(), DocumentError> {
    let name = sim.random.next_u64().to_string();
    let promised = lock(&progress.acked).clone();
    let mut edit = querier.edit(&DocumentOwner::tenant(&TenantId::anonymous())).await?;
    loop {
        let mut lists = Vec::new();
        for kind in KINDS {
            let mut names: BTreeSet<String> = match edit.read(kind, ID).await? {
                Some(document) => document.decode()?,
                None => BTreeSet::new(),
            };
            names.insert(name.clone());
            edit.put(kind, ID, SavedDocument::encode(&names)?);
            lists.push(names);
        }
        if lists[0] != lists[1] {
            sim.trace.record_violation("an edit was applied in part");
        }
        if let Some(lost) = promised.difference(&lists[0]).next() {
            sim.trace.record_violation(format!("the acked edit {lost} is lost"));
        }

        if edit.commit().await? {
            lock(&progress.acked).insert(name);
            return Ok(());
        }
        sim.trace.count_event("edits overtaken", 0);
    }
}
