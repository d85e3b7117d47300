//! `ouro backup` and `ouro restore`.

use super::flush::flush_and_wait;
use super::object_location::{create_store, data_folder, open_repository, open_store};
use crate::args::{BackupArgs, RepositoryArgs, RestoreArgs, StoreArgs};
use crate::output::table::format_table;
use anyhow::{Context, bail, ensure};
use client::http::ApiClient;
use indicatif::{ProgressBar, ProgressStyle};
use integrity::PartFinding;
use integrity::backup::{
    self, BackupManifest, BackupRepository, BackupRun, CopiedSnapshot, PruneReport, RestoreReport, ScrubReport,
};
use model::ByteSize;
use printing::format_seconds;
use reqwest::Method;
use std::collections::HashSet;

/// Each snapshot leaves less to copy than the one before, unless the cluster writes faster than the backup copies.
const MAX_SNAPSHOTS: usize = 20;

pub async fn create_backup(args: BackupArgs) -> anyhow::Result<()> {
    let source = open_store(&args.store)?;
    let server = ApiClient::new(&args.server)?;
    let repository = open_backups(&args.repository, &args.store)?;
    flush_and_wait(&server).await?;
    let run = BackupRun::begin(&source, &repository).await?;
    print_scrub_problems(&run.scrub);

    let progress = new_progress_bar()?;
    let CopiedSnapshot { manifest, lost_rows, newly_missing } = copy_until_consistent(&server, &run, &progress).await?;
    progress.finish_and_clear();
    let lacks_rows = print_lost_rows(&manifest, &lost_rows)?;
    if let Some(name) = newly_missing.first()
        && !args.allow_missing
    {
        bail!(
            "{} lacks {} objects, such as {name}. Check that --config or --data names the store of this server. If the \
             objects are lost, --allow-missing backs up the rest",
            source.describe(),
            manifest.missing.len()
        );
    }

    repository.write_manifest(&manifest).await?;
    let outcome = if lacks_rows { "is written, but lacks rows" } else { "is complete" };
    println!("{} {outcome}; {} were copied", describe_backup(&manifest), ByteSize(progress.position()));
    if run.scrub.stored_copies > 0 {
        println!("{} of {} earlier copies were checked", run.scrub.checked_copies, run.scrub.stored_copies);
    }
    ensure!(
        !lacks_rows || args.allow_missing,
        "the backup lacks the rows that are named above, so no older one is deleted; to accept that, add --allow-missing"
    );

    // The backup is usable without its record.
    if let Err(error) = server.change(Method::POST, "/compactor/backup_done", String::new()).await {
        eprintln!("warning: the server has not recorded this backup, so it may warn of a missing one: {error:#}");
    }

    if let Some(keep) = args.keep {
        let pruned = backup::prune_backups(&repository, &source, &manifest, keep.get()).await;
        print_pruned(&pruned.context("cannot delete the old backups")?);
    }
    if manifest.has_advanced_id() {
        eprintln!("warning: an earlier backup is dated after this host's clock, so the new id is not its time");
    }
    Ok(())
}

/// Copies snapshots until the compactor has deleted no object of one. An object that is missing twice is lost, because
/// objects leave the catalog before they are deleted.
async fn copy_until_consistent(
    server: &ApiClient,
    run: &BackupRun<'_>,
    progress: &ProgressBar,
) -> anyhow::Result<CopiedSnapshot> {
    let mut missing_before = HashSet::new();
    for _ in 0..MAX_SNAPSHOTS {
        let mark = backup::draw_mark();
        let snapshot = serde_json::from_str(&server.get("/snapshot", &[("mark", mark.0.to_string())]).await?)?;
        let copied = run.copy_snapshot(snapshot, Some(mark), &|bytes| progress.inc(bytes)).await?;
        if copied.manifest.missing.iter().all(|name| missing_before.contains(name)) {
            return Ok(copied);
        }
        missing_before = HashSet::from_iter(copied.manifest.missing);
        progress.suspend(|| println!("{} objects are gone; continuing with a newer snapshot", missing_before.len()));
    }
    bail!("objects are deleted faster than they are copied; raise compactor.grace and run the backup again")
}

pub async fn restore_backup(args: RestoreArgs) -> anyhow::Result<()> {
    let location = &args.repository.location;
    ensure!(location.contains("://") || std::path::Path::new(location).is_dir(), "{location} is not a folder");
    let repository = open_backups(&args.repository, &args.store)?;
    let ids = repository.list_backups().await?;
    ensure!(!ids.is_empty(), "{location} has no complete backup");
    for id in args.id.iter().chain(&args.delete) {
        ensure!(ids.contains(id), "{location} has no backup {id}; --list shows the backups");
    }

    if args.list {
        return print_backups(&repository, ids).await;
    }
    if !args.delete.is_empty() {
        backup::delete_backups(&repository, &args.delete).await?;
        print_pruned(&PruneReport { deleted: args.delete, ..PruneReport::default() });
        return Ok(());
    }

    let manifest = match &args.id {
        Some(id) => repository.read_manifest(id).await?,
        None => read_newest(&repository, args.check).await?,
    };
    if args.check {
        check_backup(&manifest, &repository).await
    } else {
        fill_store(&manifest, &repository, &args).await
    }
}

async fn read_newest(repository: &BackupRepository, only_checks: bool) -> anyhow::Result<BackupManifest> {
    let newest = repository.read_newest().await.context("cannot use the newest backup (--list shows all)")?;
    let newest = newest.context("the repository has no complete backup")?;
    if let Some(other) = backup::find_unrelated_backups(repository, &newest).await?.first() {
        let doubt = format!(
            "the newest backup, {}, does not continue backup {other}. Compare them with --list, and choose the one that \
             has your rows with --id",
            newest.id
        );
        ensure!(only_checks, doubt);
        eprintln!("warning: {doubt}");
    }
    Ok(newest)
}

async fn check_backup(manifest: &BackupManifest, repository: &BackupRepository) -> anyhow::Result<()> {
    let progress = new_progress_bar()?;
    let report = backup::check_backup(manifest, repository, &|bytes| progress.inc(bytes)).await?;
    progress.finish_and_clear();
    let lacks_data = print_restore_problems(manifest, &report)?;

    ensure!(
        report.damaged_copies.is_empty(),
        "{} has {} damaged or missing objects. See docs/operating/backup.md#checks-and-repairs",
        describe_backup(manifest),
        report.damaged_copies.len()
    );
    let losses = if lacks_data { ", but lacks rows" } else { "" };
    println!("{} matches its checksums{losses}", describe_backup(manifest));
    Ok(())
}

async fn fill_store(
    manifest: &BackupManifest,
    repository: &BackupRepository,
    args: &RestoreArgs,
) -> anyhow::Result<()> {
    let log = data_folder(&args.store)?.join("raft");
    let target = create_store(&args.store)?;
    // A server that was started too early has an empty log, and waits for the rest.
    let is_resumed = backup::unfinished_restore(&target).await?.is_some();
    ensure!(
        is_resumed || !log.exists(),
        "{} is the log of another server; restore with an empty data folder",
        log.display()
    );

    let progress = new_progress_bar()?;
    let report = backup::restore_objects(manifest, repository, &target, &|bytes| progress.inc(bytes)).await?;
    progress.finish_and_clear();
    let lacks_data = print_restore_problems(manifest, &report)?;
    // The repository may be a copy that has not arrived completely, so only the operator can accept a loss.
    ensure!(
        !report.has_new_losses || args.allow_missing,
        "the repository is damaged. Everything else is copied; to finish the restore without what is named above, run \
         it again with --allow-missing"
    );

    backup::finish_restore(manifest, &target).await?;
    let losses = if lacks_data { ", without what the warnings name" } else { "" };
    println!(
        "{} is restored to {}{losses}; start Ouro on that store, without an earlier journal",
        describe_backup(manifest),
        target.describe()
    );
    Ok(())
}

fn open_backups(repository: &RepositoryArgs, store: &StoreArgs) -> anyhow::Result<BackupRepository> {
    Ok(BackupRepository::new(open_repository(repository, store)?, builtin_signals::default_registry()))
}

fn print_scrub_problems(report: &ScrubReport) {
    print_mended(&report.mended);
    for error in &report.failures {
        eprintln!("warning: cannot check a copy: {error}");
    }
    for name in report.damaged() {
        eprintln!("warning: {name} in the repository is damaged or unreadable, and could not be mended");
    }
}

fn print_mended(names: &[String]) {
    for name in names {
        println!("{name} in the repository was damaged or missing, and is mended");
    }
}

fn print_pruned(report: &PruneReport) {
    print_mended(&report.mended);
    for id in &report.deleted {
        println!("backup {id} is deleted");
    }
    for (id, reason) in &report.held {
        eprintln!("warning: backup {id} is held: {reason}");
    }
    if report.unexplained_copies > 0 {
        eprintln!(
            "warning: {} copies belong to no backup and are unknown to this server; they stay until the next `ouro \
             restore --delete`",
            report.unexplained_copies
        );
    }
    if !report.held.is_empty() {
        eprintln!("restore a held backup with `ouro restore --id ID`, or give it up with `ouro restore --delete ID`");
    }
}

/// Returns whether anything is lost.
fn print_restore_problems(manifest: &BackupManifest, report: &RestoreReport) -> anyhow::Result<bool> {
    for name in &report.damaged_copies {
        eprintln!("warning: {name} in the repository is damaged or missing");
    }
    for name in &report.lost_objects {
        eprintln!("warning: {name} cannot be restored");
    }
    Ok(print_lost_rows(manifest, &report.lost_rows)? || !report.lost_objects.is_empty())
}

/// Also prints the gaps of the backup's catalog. Returns whether it lacks any rows.
fn print_lost_rows(manifest: &BackupManifest, losses: &[PartFinding]) -> anyhow::Result<bool> {
    for loss in losses {
        eprintln!("warning: {} of tenant {}: {loss}", loss.signal, loss.tenant);
    }
    let catalog = manifest.catalog()?;
    for gap in catalog.gaps() {
        eprintln!("warning: the catalog has a gap in the {}: {} {}", gap.signal(), gap.name, gap.cause());
    }
    Ok(losses.iter().any(|loss| loss.condition.lacks_bytes()) || catalog.gaps().next().is_some())
}

/// Lists the readable backups even if others are not, so that one of them can be chosen.
async fn print_backups(repository: &BackupRepository, ids: Vec<String>) -> anyhow::Result<()> {
    let mut rows = Vec::new();
    let mut unreadable = 0;
    for id in ids {
        match repository.read_manifest(&id).await {
            Ok(manifest) => rows.push(backup_row(id, &manifest)),
            Err(error) => {
                eprintln!("backup {id}: {error}");
                unreadable += 1;
            }
        }
    }
    print!("{}", format_table(&["id", "objects", "missing", "size", "started"], &rows));
    ensure!(unreadable == 0, "{unreadable} of {} backups cannot be read", unreadable + rows.len());
    Ok(())
}

fn backup_row(id: String, manifest: &BackupManifest) -> Vec<String> {
    vec![
        id,
        manifest.object_count().to_string(),
        manifest.missing.len().to_string(),
        ByteSize(manifest.total_bytes()).to_string(),
        manifest.started.map_or("-".into(), format_seconds),
    ]
}

fn describe_backup(manifest: &BackupManifest) -> String {
    let missing = match manifest.missing.len() {
        0 => String::new(),
        count => format!(", {count} objects missing"),
    };
    format!(
        "backup {} ({} objects, {}{missing})",
        manifest.id,
        manifest.object_count(),
        ByteSize(manifest.total_bytes())
    )
}

fn new_progress_bar() -> anyhow::Result<ProgressBar> {
    Ok(ProgressBar::new_spinner().with_style(ProgressStyle::with_template("{spinner} {bytes}, {bytes_per_sec}")?))
}
