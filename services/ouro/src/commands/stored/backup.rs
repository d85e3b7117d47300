//! `ouro backup` and `ouro restore`.

use super::flush::flush_and_wait;
use super::object_location::{create_store, data_folder, open_repository, open_store};
use crate::args::{BackupArgs, RestoreArgs};
use crate::output::table::format_table;
use anyhow::{Context, bail, ensure};
use client::http::ApiClient;
use indicatif::{ProgressBar, ProgressStyle};
use integrity::backup::{BackupManifest, BackupRepository};
use model::ByteSize;
use objects::ObjectStorage;
use reqwest::Method;
use std::collections::HashSet;

/// Each snapshot leaves less to copy than the one before, unless the cluster writes faster than the backup copies.
const MAX_SNAPSHOTS: usize = 20;

pub async fn create_backup(args: BackupArgs) -> anyhow::Result<()> {
    let source = open_store(&args.store)?;
    let server = ApiClient::new(&args.server)?;
    let repository = BackupRepository::new(open_repository(&args.repository, &args.store)?);
    flush_and_wait(&server).await?;
    let progress = new_progress_bar()?;
    let manifest = copy_until_consistent(&server, &source, &repository, &progress).await?;
    progress.finish_and_clear();
    if let Some(name) = manifest.missing.first().filter(|_| !args.allow_missing) {
        bail!(
            "{} lacks {} objects, such as {name}. Check that --config or --data names the store of this server. If the \
             objects are lost, --allow-missing backs up the rest",
            source.describe(),
            manifest.missing.len()
        );
    }
    repository.write_manifest(&manifest).await?;
    println!("{} is complete; {} were copied", describe_backup(&manifest), ByteSize(progress.position()));
    // The backup is usable without its record, which an older server cannot keep.
    if let Err(error) = server.change(Method::POST, "/compactor/backup_done", String::new()).await {
        eprintln!("warning: the server has not recorded this backup, so it may warn of a missing one: {error:#}");
    }
    let gaps = manifest.count_gaps()?;
    if gaps > 0 {
        eprintln!("warning: it lacks the rows of {gaps} gaps, which `ouro doctor` names; all earlier backups are kept");
    } else if let Some(keep) = args.keep {
        for id in repository.prune(&manifest, keep.get()).await.context("cannot delete the old backups")? {
            println!("backup {id} is deleted");
        }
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
    source: &ObjectStorage,
    repository: &BackupRepository,
    progress: &ProgressBar,
) -> anyhow::Result<BackupManifest> {
    let mut missing_before = HashSet::new();
    for _ in 0..MAX_SNAPSHOTS {
        let snapshot = serde_json::from_str(&server.get("/snapshot", &[]).await?)?;
        let manifest =
            integrity::backup::copy_snapshot(snapshot, source, repository, &|bytes| progress.inc(bytes)).await?;
        if manifest.missing.iter().all(|name| missing_before.contains(name)) {
            return Ok(manifest);
        }
        missing_before = HashSet::from_iter(manifest.missing);
        progress.suspend(|| println!("{} objects are gone; continuing with a newer snapshot", missing_before.len()));
    }
    bail!("objects are deleted faster than they are copied; raise compactor.grace and run the backup again")
}

pub async fn restore_backup(args: RestoreArgs) -> anyhow::Result<()> {
    let location = &args.repository.location;
    ensure!(location.contains("://") || std::path::Path::new(location).is_dir(), "{location} is not a folder");
    let repository = BackupRepository::new(open_repository(&args.repository, &args.store)?);
    let ids = repository.list_backups().await?;
    ensure!(!ids.is_empty(), "{location} has no complete backup");
    if args.list {
        return print_backups(&repository, ids).await;
    }
    let manifest = if let Some(id) = &args.id {
        ensure!(ids.contains(id), "{location} has no backup {id}; --list shows the backups");
        repository.read_manifest(id).await?
    } else {
        let newest = repository.read_newest().await.context("cannot use the newest backup (--list shows all)")?;
        newest.with_context(|| format!("{location} has no complete backup"))?
    };
    let progress = new_progress_bar()?;
    let outcome = if args.check {
        repository.verify(&manifest, &|bytes| progress.inc(bytes)).await?;
        "matches its checksums".to_owned()
    } else {
        let log = data_folder(&args.store)?.join("raft");
        let target = create_store(&args.store)?;
        // A server that was started too early has an empty log, and waits for the rest.
        let is_resumed = integrity::backup::unfinished_restore(&target).await?.is_some();
        ensure!(
            is_resumed || !log.exists(),
            "{} is the log of another server; restore with an empty data folder",
            log.display()
        );
        integrity::backup::restore_backup(&manifest, &repository, &target, &|bytes| progress.inc(bytes)).await?;
        format!("is restored to {}; start Ouro with empty disks", target.describe())
    };
    progress.finish_and_clear();
    println!("{} {outcome}", describe_backup(&manifest));
    Ok(())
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
    let started = manifest.started.and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    vec![
        id,
        manifest.object_count().to_string(),
        manifest.missing.len().to_string(),
        ByteSize(manifest.total_bytes()).to_string(),
        started.map_or("-".into(), |time| time.to_string()),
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
