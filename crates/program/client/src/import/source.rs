//! What all sources have in common.

use super::args::ImportArgs;
use super::upload::WindowUpload;
use crate::http::ApiClient;
use futures::future::LocalBoxFuture;
use model::TimeRange;

/// By the tenant's name in the source, sorted. Without tenants, the only name is empty.
pub type TenantSources = Vec<(String, Box<dyn ImportSource>)>;
pub type WindowRead<'a> = LocalBoxFuture<'a, anyhow::Result<()>>;

/// The rows of one tenant in another system.
pub trait ImportSource {
    /// Divides the range, oldest first.
    fn windows(&self, range: TimeRange) -> Vec<SourceWindow>;

    fn read<'a>(&'a mut self, range: TimeRange, upload: &'a mut WindowUpload<'_>) -> WindowRead<'a>;

    /// Returns how many rows the source says that it has in the range, if it can tell.
    fn count_rows(&self, range: TimeRange) -> LocalBoxFuture<'_, Option<u64>>;
}

pub struct SourceWindow {
    /// Within one day.
    pub range: TimeRange,
    /// What the rows are read from. If that changes, the window is read again.
    pub origin: String,
    /// The expected number of rows, or 1 if that is unknown.
    pub weight: u64,
}

/// Calls `open` with a client and the origin for each tenant behind a URL. No client has Ouro's token.
pub fn connect_sources(
    url: &str,
    args: &ImportArgs,
    open: &dyn Fn(ApiClient, String) -> Box<dyn ImportSource>,
) -> anyhow::Result<TenantSources> {
    let mut tenants = if args.source_tenant.is_empty() { vec![String::new()] } else { args.source_tenant.clone() };
    tenants.sort_unstable();
    tenants.dedup();

    let connect = |tenant: String| {
        let source = open(args.source_access.connect(url, &tenant)?, format!("{url} {tenant}"));
        Ok((tenant, source))
    };
    tenants.into_iter().map(connect).collect()
}

/// Cuts a range at the multiples of `width`.
pub fn cut_range(range: TimeRange, width: i64) -> impl Iterator<Item = TimeRange> {
    let whole = (range.min / width..=range.max / width).map(move |at| TimeRange::new(at * width, (at + 1) * width - 1));
    whole.map(move |window| window.intersect(range)).filter(|window| !window.is_empty())
}

pub fn equal_windows(range: TimeRange, width: i64, origin: &str) -> Vec<SourceWindow> {
    cut_range(range, width).map(|range| SourceWindow { range, origin: origin.to_owned(), weight: 1 }).collect()
}
