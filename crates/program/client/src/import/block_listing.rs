//! Finds the blocks in a folder or bucket, and opens their files.

use super::args::ImportArgs;
use super::progress::ImportProgress;
use anyhow::{Context, anyhow, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use objects::{ForeignBucket, ListedObject, ObjectStorageSettings};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use tsdb::{BlockFile, BlockFiles, TsdbBlock, TsdbMeta};

const ULID_LENGTH: usize = 26;
/// It lists all blocks that were compacted into this one.
const MAX_META_BYTES: u64 = 16 << 20;
const DOWNLOAD_PIECE_BYTES: u64 = 8 << 20;
const CONCURRENT_REQUESTS: usize = 8;

/// By their path in the block's folder.
type ListedFiles = BTreeMap<String, ListedObject>;

pub struct ListedBlock {
    /// `ULID` or `TENANT/ULID`.
    pub name: String,
    pub meta: TsdbMeta,
    files: ListedFiles,
}

pub struct BlockListing {
    /// The blocks of each tenant, in the order of their creation.
    pub tenants: BTreeMap<String, Vec<ListedBlock>>,
    /// Those whose folder has a write-ahead log.
    pub tenants_with_wal: BTreeSet<String>,
}

pub fn open_bucket(location: &str, args: &ImportArgs) -> anyhow::Result<ForeignBucket> {
    let options = args.bucket_option.iter().cloned().collect();
    let settings = ObjectStorageSettings { url: location.to_owned(), options, ..ObjectStorageSettings::default() };
    if !location.contains("://") {
        std::fs::read_dir(location).with_context(|| format!("cannot read the folder {location}"))?;
        return Ok(ForeignBucket::Folder { root: location.into(), timeout: settings.timeout });
    }
    settings.check().context("invalid --bucket-option")?;
    Ok(ForeignBucket::open(&settings)?)
}

/// Leaves out the blocks that are marked for deletion: they were compacted into others, or have expired.
pub async fn list_blocks(
    bucket: &ForeignBucket,
    args: &ImportArgs,
    progress: &ImportProgress,
) -> anyhow::Result<BlockListing> {
    let mut objects = if args.source_tenant.is_empty() { bucket.list("").await? } else { Vec::new() };
    for tenant in &args.source_tenant {
        objects.extend(bucket.list(tenant).await?);
    }

    let mut folders: BTreeMap<String, ListedFiles> = BTreeMap::new();
    let mut tenants_with_wal = BTreeSet::new();
    let mut misplaced = BTreeSet::new();
    for object in objects {
        let key = object.key();
        if let Some((block, file)) = split_key(&key) {
            folders.entry(block.to_owned()).or_default().insert(file.to_owned(), object);
        } else if let Some(tenant) = find_wal_tenant(&key)
            && object.bytes > 0
        {
            tenants_with_wal.insert(tenant.to_owned());
        } else if let Some(block) = find_misplaced_block(&key) {
            misplaced.insert(block.to_owned());
        }
    }
    if let Some(first) = misplaced.first() {
        progress.print(&format!(
            "warning: skipping blocks that are not at ULID or TENANT/ULID ({}), such as {first}; import them separately",
            misplaced.len()
        ));
    }
    folders.retain(|_, files| !files.contains_key("deletion-mark.json"));

    let reads = stream::iter(folders).map(async |(name, files)| (read_meta(bucket, &files).await, name, files));
    let mut reads = reads.buffered(CONCURRENT_REQUESTS);
    let mut tenants: BTreeMap<String, Vec<ListedBlock>> = BTreeMap::new();
    while let Some((meta, name, files)) = reads.next().await {
        let tenant = name.split_once('/').map_or("", |(tenant, _)| tenant).to_owned();
        match meta {
            Ok(Some(meta)) => tenants.entry(tenant).or_default().push(ListedBlock { name, meta, files }),
            // It is uploaded last, and deleted first.
            Ok(None) => {
                progress.report_error(format!("cannot read {name}: it has no meta.json; is it being uploaded?"))
            }
            Err(error) => progress.report_error(format!("cannot read {name}: {error}")),
        }
    }
    Ok(BlockListing { tenants, tenants_with_wal })
}

fn find_wal_tenant(key: &str) -> Option<&str> {
    if key.starts_with("wal/") {
        return Some("");
    }
    let (tenant, rest) = key.split_once('/')?;
    if rest.starts_with("wal/") { Some(tenant) } else { None }
}

/// The snapshots and temporary blocks of a data folder are only copies.
fn find_misplaced_block(key: &str) -> Option<&str> {
    if key.starts_with("snapshots/") || key.contains(".tmp") {
        return None;
    }
    key.strip_suffix("/meta.json")
}

/// Returns the block and the path within it. Deeper blocks, such as the snapshots in a data folder, are left out.
fn split_key(key: &str) -> Option<(&str, &str)> {
    let is_ulid =
        |name: &str| name.len() == ULID_LENGTH && name.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'A'..=b'Z'));
    let splits = key.match_indices('/').take(2).map(|(at, _)| (&key[..at], &key[at + 1..]));
    splits.filter(|(folder, _)| folder.rsplit('/').next().is_some_and(is_ulid)).last()
}

async fn read_meta(bucket: &ForeignBucket, files: &ListedFiles) -> anyhow::Result<Option<TsdbMeta>> {
    let Some(file) = files.get("meta.json") else { return Ok(None) };
    ensure!(file.bytes <= MAX_META_BYTES, "meta.json has more than {MAX_META_BYTES} bytes");
    Ok(Some(TsdbMeta::parse(&bucket.get_range(file, 0..file.bytes).await?)?))
}

impl ListedBlock {
    pub async fn open(&self, bucket: &ForeignBucket) -> anyhow::Result<TsdbBlock> {
        let index = open_file(bucket, self.files.get("index").context("the index is missing")?).await?;
        let mut files = BlockFiles { index, tombstones: None, chunks: BTreeMap::new() };
        for (path, object) in &self.files {
            if path == "tombstones" {
                files.tombstones = Some(open_file(bucket, object).await?);
            } else if let Some(number) = path.strip_prefix("chunks/").and_then(|name| name.parse().ok()) {
                files.chunks.insert(number, open_file(bucket, object).await?);
            }
        }
        Ok(TsdbBlock::open(&self.name, &self.meta, files)?)
    }
}

/// An object is copied to a file without a name, because each day and each symbol would otherwise take requests.
async fn open_file(bucket: &ForeignBucket, object: &ListedObject) -> anyhow::Result<BlockFile> {
    if let ForeignBucket::Folder { root, .. } = bucket {
        return Ok(BlockFile::new(File::open(root.join(object.key()))?)?);
    }
    let unwritable = |error| anyhow!("cannot copy it to {} (TMPDIR): {error}", std::env::temp_dir().display());
    let mut copy = tempfile::tempfile().map_err(unwritable)?;
    let starts = stream::iter((0..object.bytes).step_by(DOWNLOAD_PIECE_BYTES as usize));
    let pieces = starts.map(|start| bucket.get_range(object, start..object.bytes.min(start + DOWNLOAD_PIECE_BYTES)));
    let mut pieces = pieces.buffered(CONCURRENT_REQUESTS);
    while let Some(piece) = pieces.try_next().await? {
        copy.write_all(&piece).map_err(unwritable)?;
    }
    Ok(BlockFile::new(copy)?)
}
