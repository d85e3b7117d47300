//! What all sources have in common.

use super::args::ImportArgs;
use super::upload::WindowUpload;
use crate::http::ApiClient;
use futures::future::LocalBoxFuture;
use model::TimeRange;

/// By the tenant's name in the source, sorted. Without tenants, the only name is empty.
pub type TenantSources = Vec<(String, Box<dyn ImportSource>)>;
pub type WindowRead<'a> = LocalBoxFuture<'a, anyhow::Result<()>>;

/// The samples of one tenant in another system.
pub trait ImportSource {
    /// Divides the range, oldest first.
    fn windows(&self, range: TimeRange) -> Vec<SourceWindow>;

    fn read<'a>(&'a mut self, range: TimeRange, upload: &'a mut WindowUpload<'_>) -> WindowRead<'a>;

    /// Whether a window can get more rows while its origin stays the same.
    fn can_change(&self) -> bool;

    /// Returns how many rows the source says that it has in the range, if it can tell.
    fn count_rows(&self, range: TimeRange) -> Option<u64>;
}

pub struct SourceWindow {
    /// Within one day.
    pub range: TimeRange,
    /// What the rows are read from. If that changes, the window is read again.
    pub origin: String,
    /// The expected number of rows, or 1 if that is unknown.
    pub weight: u64,
    /// A hash of its rows, if other rows of the same origin and range would contradict them.
    pub content: Option<u64>,
}

/// One tenant behind a URL.
pub struct UrlSource {
    /// Empty if the source has no tenants.
    pub tenant: String,
    /// It does not have Ouro's token.
    pub client: ApiClient,
    pub origin: String,
}

pub fn connect_sources(url: &str, args: &ImportArgs) -> anyhow::Result<Vec<UrlSource>> {
    let mut tenants = if args.source_tenant.is_empty() { vec![String::new()] } else { args.source_tenant.clone() };
    tenants.sort_unstable();
    tenants.dedup();

    let mut sources = Vec::new();
    for tenant in tenants {
        let client = args.source_access.connect(url, &tenant)?;
        sources.push(UrlSource { origin: format!("{url} {tenant}"), tenant, client });
    }
    Ok(sources)
}

/// Cuts a range at the multiples of `width`.
pub fn cut_range(range: TimeRange, width: i64) -> impl Iterator<Item = TimeRange> {
    let whole = (range.min / width..=range.max / width).map(move |at| TimeRange::new(at * width, (at + 1) * width - 1));
    whole.map(move |window| window.intersect(range)).filter(|window| !window.is_empty())
}

pub fn equal_windows(range: TimeRange, width: i64, origin: &str) -> Vec<SourceWindow> {
    cut_range(range, width)
        .map(|range| SourceWindow { range, origin: origin.to_owned(), weight: 1, content: None })
        .collect()
}
