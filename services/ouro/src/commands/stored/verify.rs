//! `ouro verify` and `ouro catalog verify`: check that objects are undamaged, and that the catalog matches the bucket.

use super::object_location::{self, LocatedObject};
use crate::args::{CatalogVerifyArgs, VerifyArgs};
use client::http::ApiClient;
use control::catalog::ObjectName;
use control::catalog::object_name::{OBJECT_FOLDERS, block_prefix, is_derived};
use indicatif::{ProgressBar, ProgressStyle};
use integrity::{BucketAudit, CatalogObject, IntegrityError, LoadedObject, VerifiedObject};
use model::{ByteSize, TenantId};
use objects::{ListedObject, ObjectHandle, ObjectStorage};

const READ_BYTES: u64 = 8 << 20;

/// How many objects are not whole.
#[derive(Default)]
struct FaultyObjects {
    damaged: usize,
    undecodable: usize,
}

impl FaultyObjects {
    fn check_decodable(&self) -> anyhow::Result<()> {
        let count = self.undecodable;
        anyhow::ensure!(
            count == 0,
            "{count} objects are intact, but this release cannot decode them; please report this bug"
        );
        Ok(())
    }
}

/// Verifies the named objects, or all objects in the configured store.
pub async fn verify_objects(args: VerifyArgs) -> anyhow::Result<()> {
    let mut all = Vec::new();
    let without = args.without.as_deref().map(TenantId::new).transpose()?;
    for text in &args.objects {
        all.push((text.clone(), object_location::locate_object(text, &args.store)?));
    }
    if args.objects.is_empty() {
        let store = object_location::open_store(&args.store)?;
        let listed = list_objects(&store).await?;
        anyhow::ensure!(!listed.is_empty(), "there are no segments and no blocks in {}", store.describe());
        all.extend(listed.into_iter().map(|object| to_located(&store, object.name)));
    }
    if let Some(tenant) = without {
        return verify_tenant_absent(all, tenant).await;
    }

    let derived = all.extract_if(.., |(_, object)| object.name.as_deref().is_some_and(is_derived)).count();
    if derived > 0 {
        println!("{derived} derived objects are left out: the compactor checks them against the catalog");
    }
    anyhow::ensure!(!all.is_empty(), "there is no segment or block to verify");

    let count = all.len();
    let found = read_objects(all).await?;
    anyhow::ensure!(found.damaged == 0, "{} of {count} objects are damaged", found.damaged);
    found.check_decodable()
}

/// Compares the catalog of a running server with its bucket.
pub async fn verify_catalog(args: CatalogVerifyArgs) -> anyhow::Result<()> {
    let store = object_location::open_store(&args.store)?;
    // List the bucket before and after reading the catalog: objects that are added or removed in between are no
    // faults.
    let listed = list_objects(&store).await?;
    let named: Vec<CatalogObject> = serde_json::from_str(&ApiClient::new(&args.server)?.get("/catalog", &[]).await?)?;
    let again: Vec<ListedObject> = list_objects(&store).await?;
    let audit = BucketAudit::compare(&named, &again);
    for fault in &audit.faults {
        println!("{fault}");
    }
    let unnamed: Vec<&ListedObject> =
        audit.unnamed.iter().filter(|object| !is_derived(&object.name) && listed.contains(object)).collect();
    let bytes = ByteSize(unnamed.iter().map(|object| object.bytes).sum());
    let named_count = named.len();
    let other_count = unnamed.len();
    println!(
        "the catalog names {named_count} objects; {other_count} others ({bytes}) will be removed, unless they lie in a gap"
    );
    let mut found = FaultyObjects::default();
    if !args.quick {
        let there = |object: &CatalogObject| again.iter().any(|listed| listed.name == object.name);
        found = read_objects(named.into_iter().filter(there).map(|object| to_located(&store, object.name)).collect())
            .await?;
    }
    let faults = audit.faults.len() + found.damaged;
    anyhow::ensure!(faults == 0, "{faults} faults in {}", store.describe());
    found.check_decodable()
}

async fn list_objects(store: &ObjectStorage) -> anyhow::Result<Vec<ListedObject>> {
    let mut listed = Vec::new();
    for folder in OBJECT_FOLDERS {
        listed.extend(store.list(folder).await?);
    }
    listed.retain(|object| ObjectName::parse(&object.name).is_some());
    Ok(listed)
}

fn to_located(store: &ObjectStorage, name: String) -> (String, LocatedObject) {
    (name.clone(), LocatedObject { object: store.object(&name), name: Some(name) })
}

/// Reads the directories of objects, and reports those with rows of the tenant.
async fn verify_tenant_absent(all: Vec<(String, LocatedObject)>, tenant: TenantId) -> anyhow::Result<()> {
    let progress = new_progress_bar(all.len())?;
    let count = all.len();
    let mut found = 0;
    for (text, LocatedObject { object, name }) in all {
        let own = tenant.clone();
        if let Some(name) = name.filter(|name| is_derived(name)) {
            if name.starts_with(&block_prefix(&tenant)) {
                found += 1;
                progress.suspend(|| println!("{text}: derived from rows of {tenant}"));
            }
        } else if let Some(rows) =
            tokio::task::spawn_blocking(move || integrity::count_tenant_rows(object, &own)).await??
        {
            found += 1;
            progress.suspend(|| println!("{text}: {rows} rows of {tenant}"));
        }
        progress.inc(1);
    }
    progress.finish_and_clear();
    anyhow::ensure!(found == 0, "{found} of {count} objects have rows of {tenant}");
    println!("none of {count} objects has rows of {tenant}");
    Ok(())
}

fn new_progress_bar(objects: usize) -> anyhow::Result<ProgressBar> {
    let style = ProgressStyle::with_template("{bar:30} {pos}/{len} objects, {msg}")?;
    Ok(ProgressBar::new(objects as u64).with_style(style))
}

/// Loads a remote object first, because decoding it would take a request for each column and each page of keys. Blocks.
fn verify_whole(object: ObjectHandle, name: Option<&str>) -> anyhow::Result<VerifiedObject> {
    let signals = builtin_signals::default_registry();
    if object.is_local() {
        return Ok(integrity::verify_object(object, name, &signals)?);
    }

    let size = object.size()?;
    let mut data = Vec::with_capacity(size as usize);
    for start in (0..size).step_by(READ_BYTES as usize) {
        data.extend_from_slice(&object.read(start..size.min(start + READ_BYTES))?);
    }
    let loaded = LoadedObject { name: object.name().to_owned(), data: data.into() };
    Ok(integrity::verify_object(loaded, name, &signals)?)
}

/// Reads whole objects and reports those that are not whole.
async fn read_objects(all: Vec<(String, LocatedObject)>) -> anyhow::Result<FaultyObjects> {
    let progress = new_progress_bar(all.len())?;
    let mut bytes = 0;
    let mut rows = 0;
    let mut found = FaultyObjects::default();
    let count = all.len();
    for (text, LocatedObject { object, name }) in all {
        match tokio::task::spawn_blocking(move || verify_whole(object, name.as_deref())).await? {
            Ok(whole) => {
                bytes += whole.bytes;
                rows += whole.rows;
            }
            Err(error) => {
                match error.downcast_ref() {
                    Some(IntegrityError::Undecodable { .. }) => found.undecodable += 1,
                    _ => found.damaged += 1,
                }
                progress.suspend(|| println!("{text}: {error}"));
            }
        }
        progress.set_message(format!("{} read", ByteSize(bytes)));
        progress.inc(1);
    }
    progress.finish_and_clear();
    let whole = count - found.damaged - found.undecodable;
    println!("{whole} of {count} objects are whole: {rows} rows, {}", ByteSize(bytes));
    Ok(found)
}
