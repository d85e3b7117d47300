//! Reads the blocks of a tenant day by day.

use super::args::ImportArgs;
use super::block_gaps::GapReporter;
use super::block_listing::{BlockListing, ListedBlock, list_blocks, open_bucket};
use super::progress::ImportProgress;
use super::sample_parts::SampleParts;
use super::server::ImportServer;
use super::source::{ImportSource, SourceWindow, TenantSources, WindowRead, cut_range};
use super::upload::WindowUpload;
use anyhow::{Context, ensure};
use control::catalog::usage::DAY_MS;
use model::{Matcher, Signal, TimeRange};
use objects::ForeignBucket;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::rc::Rc;
use tsdb::{BlockScan, TsdbBlock};

struct BlockSource {
    bucket: Rc<ForeignBucket>,
    matchers: Vec<Matcher>,
    blocks: Vec<ListedBlock>,
    /// Those of the current day, by their index in `blocks`.
    opened: BTreeMap<usize, anyhow::Result<TsdbBlock>>,
}

pub async fn open_sources(
    location: &str,
    args: &ImportArgs,
    progress: &ImportProgress,
) -> anyhow::Result<TenantSources> {
    let matchers = args.selector.as_deref().map(promql::parse_selector).transpose().context("invalid --match")?;
    let matchers = matchers.unwrap_or_default();
    let range = args.time_range(Signal::Metrics)?;
    // All files of a day are open. If the limit stays too low, the errors say so.
    let files = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files });

    let bucket = Rc::new(open_bucket(location, args)?);
    let BlockListing { tenants, tenants_with_wal } = list_blocks(&bucket, args, progress).await?;
    let gaps = GapReporter { args, progress, range, matchers: &matchers };
    for tenant in &tenants_with_wal {
        gaps.report_write_ahead_log(tenant, tenants.get(tenant).map_or(&[], Vec::as_slice));
    }
    for tenant in &args.source_tenant {
        ensure!(
            tenants.contains_key(tenant),
            "--blocks has no blocks of the tenant {tenant:?}; without folders of tenants, use --tenant"
        );
    }
    ensure!(!tenants.is_empty(), "--blocks has no blocks; it must contain ULID/meta.json or TENANT/ULID/meta.json");

    let mut sources = TenantSources::new();
    for (tenant, listed) in tenants {
        let (downsampled, blocks): (Vec<_>, Vec<_>) = listed.into_iter().partition(|block| block.meta.is_downsampled());
        gaps.report_unstorable_times(&blocks);
        if !downsampled.is_empty() {
            let status = ImportServer::new(args)?.fetch_status(&args.target_tenant(&tenant)?, Signal::Metrics).await?;
            gaps.report_downsampled(&downsampled, &blocks, status.oldest_time);
        }

        let matchers = matchers.clone();
        let source = BlockSource { bucket: bucket.clone(), matchers, blocks, opened: BTreeMap::new() };
        sources.push((tenant, Box::new(source)));
    }
    Ok(sources)
}

/// Returns the block's share of each day in the range.
fn days_of(block: &ListedBlock, range: TimeRange) -> impl Iterator<Item = TimeRange> {
    cut_range(block.meta.times().intersect(range), DAY_MS)
}

impl ImportSource for BlockSource {
    fn windows(&self, range: TimeRange) -> Vec<SourceWindow> {
        let width = |range: TimeRange| range.max.abs_diff(range.min) as f64 + 1.0;
        let mut days = BTreeMap::new();
        for block in &self.blocks {
            let samples_per_ms = block.meta.samples().unwrap_or(0) as f64 / width(block.meta.times());
            for share in days_of(block, range) {
                let empty = SourceWindow { range: share, origin: String::new(), weight: 1, content: None };
                let window = days.entry(share.min / DAY_MS).or_insert(empty);
                window.range = window.range.union(share);
                window.origin += &block.name;
                window.weight = window.weight.saturating_add((samples_per_ms * width(share)) as u64);
            }
        }
        days.into_values().collect()
    }

    fn read<'a>(&'a mut self, range: TimeRange, upload: &'a mut WindowUpload<'_>) -> WindowRead<'a> {
        Box::pin(async move {
            self.open_blocks(range).await;
            let mut blocks = Vec::new();
            for (at, block) in &self.opened {
                match block {
                    Ok(block) => blocks.push(block),
                    Err(error) => upload.report_error(&self.blocks[*at].name, error),
                }
            }

            let mut scan = BlockScan::new(&blocks, range);
            let mut parts = SampleParts::new(range, upload);
            for series in scan.by_ref().filter(|series| Matcher::all_match(&self.matchers, &series.labels)) {
                parts.add_series(series).await?;
            }
            parts.finish().await?;
            for (name, error) in scan.damage {
                upload.report_error(&name, error);
            }
            Ok(())
        })
    }

    fn can_change(&self) -> bool {
        false
    }

    /// Only whole blocks have a count.
    fn count_rows(&self, range: TimeRange) -> Option<u64> {
        let mut metas = self.blocks.iter().map(|block| &block.meta).filter(|meta| meta.times().overlaps(range));
        metas.try_fold(0u64, |rows, meta| {
            let is_whole = self.matchers.is_empty() && meta.times().intersect(range) == meta.times();
            rows.checked_add(meta.samples().filter(|_| is_whole)?)
        })
    }
}

impl BlockSource {
    async fn open_blocks(&mut self, range: TimeRange) {
        self.opened.retain(|at, _| self.blocks[*at].meta.times().overlaps(range));
        for (at, block) in self.blocks.iter().enumerate().filter(|(_, block)| block.meta.times().overlaps(range)) {
            if let Entry::Vacant(place) = self.opened.entry(at) {
                place.insert(block.open(&self.bucket).await);
            }
        }
    }
}
