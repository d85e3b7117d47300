//! Answers visitors who type a name, such as that of a package. It is the only request of a visitor that causes queries.
//!
//! The name is only ever the value of one matcher. Equal requests share one read.

use crate::definition::ChosenLookup;
use crate::error::PageError;
use crate::files::{PageFile, SVG_TYPE};
use crate::live_page::LivePage;
use crate::lookup_cache::{LookupKey, LookupResult, PageLookups};
use crate::lookup_totals::{LookupReader, LookupView};
use crate::publisher::PublishedPages;
use crate::readings::deletion_stamp;
use crate::render::badge::render_total_badge;
use crate::render::lookup::{render_lookup_csv, render_lookup_page};
use control::catalog::Catalog;
use counts::figures::is_recorded_by_rule;
use model::clock::unix_millis;
use model::{Signal, TenantId};
use page_html::{MEDIA_TYPE, add_server_notice};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

const MAX_NAME_BYTES: usize = 256;
const CACHE_SECONDS: i64 = 60;
const BUSY_CACHE_SECONDS: i64 = 600;
/// For a name that may be unknown only because its lines could not be read.
const DOUBTFUL_CACHE_SECONDS: i64 = 10;
/// The look-ups of all pages wait for each other.
const MAX_READ_TIME: Duration = Duration::from_secs(10);
const MAX_RENEWAL_WAIT: Duration = Duration::from_secs(1);
/// With more lines in the last hour, a look-up reads only the stored samples, and not the lines that they lack.
const MAX_QUIET_LINES: u64 = 2_000_000;

impl PublishedPages {
    /// # Errors
    /// [`PageError::NotFound`] if the page offers no look-up. The texts of other errors are not for visitors, except
    /// those of [`PageError::Invalid`] and [`PageError::TooManyLookups`].
    pub async fn look_up(&self, id: &str, name: &str, client: IpAddr) -> Result<Arc<LookupResult>, PageError> {
        let absence = if self.has_loaded() { PageError::NotFound } else { PageError::Late };
        let page = self.registry().find(id).filter(|page| page.is_public).ok_or(absence)?;
        let lookup = page.definition.lookup.as_ref().ok_or(PageError::NotFound)?;
        let name = name.trim();
        if !(1..=MAX_NAME_BYTES).contains(&name.len()) || name.contains(char::is_control) {
            return Err(PageError::Invalid(format!("Enter a name of up to {MAX_NAME_BYTES} printable characters.")));
        }

        let deletions = deletion_stamp(&self.sources().querier.last_catalog(), &lookup.tenant);
        let key = LookupKey { serial: page.serial, deletions, name: name.to_owned() };
        let now = unix_millis() / 1000;
        let cached = self.lookups().cache.get(&key);
        if let Some(result) = cached.as_ref().filter(|result| now < result.expires) {
            return Ok(result.clone());
        }

        // In a task of its own, so that a visitor who disconnects frees no turn while the queries go on.
        let pages = self.clone();
        let task = tokio::spawn(async move { pages.read_again(&page, key, client).await });
        let Some(former) = cached else { return task.await.unwrap_or(Err(PageError::Late)) };
        // The files say when they were read, so the former ones are better than a long wait or an error.
        match tokio::time::timeout(MAX_RENEWAL_WAIT, task).await {
            Ok(Ok(Ok(result))) => Ok(result),
            _ => Ok(former),
        }
    }

    async fn read_again(
        &self,
        page: &LivePage,
        key: LookupKey,
        client: IpAddr,
    ) -> Result<Arc<LookupResult>, PageError> {
        let PageLookups { cache, admission } = self.lookups();
        let _place = admission.enter(client)?;
        let _turn = admission.take_turn().await?;

        // Another visitor may have asked for the same name meanwhile.
        let now = unix_millis() / 1000;
        if let Some(result) = cache.get(&key).filter(|result| now < result.expires) {
            return Ok(result);
        }
        let read = tokio::time::timeout(MAX_READ_TIME, self.read_files(page, &key.name, now)).await;
        let result = Arc::new(read.map_err(|_| PageError::Late)??);
        cache.insert(key, result.clone());
        Ok(result)
    }

    async fn read_files(&self, page: &LivePage, name: &str, now: i64) -> Result<LookupResult, PageError> {
        let lookup = page.definition.lookup.as_ref().ok_or(PageError::NotFound)?;
        let querier = &self.sources().querier;
        let catalog = querier.newest_catalog().await?;
        // Another metric can have any number of samples a day. A rule that was just saved is not in the catalog yet.
        if !lookup.list_metrics().all(|metric| is_recorded_by_rule(&catalog, &lookup.tenant, metric)) {
            return Err(PageError::Late);
        }
        let is_busy = is_busy(&catalog, &lookup.tenant, now);
        let admitted = self.sources().admit(&lookup.tenant)?;
        let view = LookupReader { querier, admitted, catalog: &catalog, lookup, is_busy, now }.read_view(name).await?;

        // Names that were read together expire apart.
        let seconds = if view.is_incomplete && !view.is_found {
            DOUBTFUL_CACHE_SECONDS
        } else if is_busy {
            BUSY_CACHE_SECONDS
        } else {
            CACHE_SECONDS
        };
        let expires = now + seconds - (xxh3_64(name.as_bytes()) % (seconds as u64 / 4)) as i64;
        Ok(node::run_blocking(|| self.render_files(page, &view, expires)))
    }

    fn render_files(&self, page: &LivePage, view: &LookupView, expires: i64) -> LookupResult {
        let html = add_server_notice(render_lookup_page(&page.id, &page.definition.title, view), self.server_notice());
        let badge = render_total_badge(&view.title.to_lowercase(), view.is_found.then_some(view.recent_total));
        let files = [
            PageFile::new(MEDIA_TYPE, html),
            PageFile::new("application/json", serde_json::to_string(view).unwrap_or_default()),
            PageFile::new("text/csv; charset=utf-8", render_lookup_csv(view)),
            PageFile::new(SVG_TYPE, badge),
        ];
        LookupResult { is_found: view.is_found, files, expires }
    }

    /// For the page's managers.
    pub(crate) fn find_lookup_problems(&self, lookup: &ChosenLookup) -> Vec<String> {
        let catalog = self.sources().querier.last_catalog();
        let mut metrics = BTreeSet::from_iter(lookup.list_metrics());
        metrics.retain(|metric| !is_recorded_by_rule(&catalog, &lookup.tenant, metric));
        metrics
            .iter()
            .map(|metric| format!("no exact rule of {} records {metric}; check its name", lookup.tenant))
            .collect()
    }
}

fn is_busy(catalog: &Catalog, tenant: &TenantId, now: i64) -> bool {
    let hour_ago = (now - 3600) * 1000 * Signal::Logs.units_per_milli();
    let recent = catalog.count_sources(tenant, Signal::Logs).filter(|source| source.times.max >= hour_ago);
    recent.map(|source| source.rows).sum::<u64>() > MAX_QUIET_LINES
}
