//! The tenant that an import fills, and what is printed about it.

use super::args::ImportArgs;
use super::progress::{ImportProgress, format_rows};
use super::server::ImportServer;
use super::source::SourceWindow;
use anyhow::{anyhow, ensure};
use control::catalog::imports::{ImportReceipt, ImportStatus};
use control::deletes::{DeleteProgress, DeleteRequest};
use delete_filter::HiddenRows;
use indicatif::HumanCount;
use log_stages::Redactor;
use model::{Labels, Signal, TenantId, TimeRange};
use printing::format_time;
use serde_json::json;
use std::collections::HashMap;
use std::sync::Arc;
use tenancy::RedactionSettings;

/// The part of a window's id that tells its content.
const CONTENT_BITS: u64 = (1 << 24) - 1;

pub struct UploadTarget<'a> {
    pub args: &'a ImportArgs,
    pub server: &'a ImportServer,
    pub progress: &'a ImportProgress,
    pub tenant: TenantId,
    pub signal: Signal,
    /// Of `--from` and `--to`.
    pub range: TimeRange,
    /// From before the import, as is `expired`.
    pub status: ImportStatus,
    pub expired: HiddenRows,
    pub redactor: Option<Arc<Redactor>>,
}

/// Numbers of lines or samples.
#[derive(Clone, Copy)]
pub struct ImportTally {
    /// The source's own count, if it has one.
    pub stated: Option<u64>,
    pub read: u64,
    /// Repeated, deleted or expired.
    pub skipped: u64,
    pub added: u64,
    /// Those of the read ones that Ouro has.
    pub stored: u64,
}

impl ImportTally {
    pub const EMPTY: ImportTally = ImportTally { stated: Some(0), read: 0, skipped: 0, added: 0, stored: 0 };

    pub fn add(&mut self, other: ImportTally) {
        self.stated = self.stated.zip(other.stated).map(|(own, other)| own.saturating_add(other));
        self.read += other.read;
        self.skipped += other.skipped;
        self.added += other.added;
        self.stored += other.stored;
    }
}

impl<'a> UploadTarget<'a> {
    pub async fn open(
        source_tenant: &str,
        signal: Signal,
        args: &'a ImportArgs,
        server: &'a ImportServer,
        progress: &'a ImportProgress,
    ) -> anyhow::Result<UploadTarget<'a>> {
        let range = args.time_range(signal)?;
        let tenant = args.target_tenant(source_tenant)?;
        let status = server.fetch_status(&tenant, signal).await?;
        let expired = expired_rows(&status, signal)?;
        let mut target =
            UploadTarget { args, server, progress, tenant, signal, range, status, expired, redactor: None };
        target.redactor = target.load_redactor()?.map(Arc::new);
        Ok(target)
    }

    /// Returns `None` unless rules of the tenant apply to this import.
    fn load_redactor(&self) -> anyhow::Result<Option<Redactor>> {
        let UploadTarget { args, progress, tenant, status, .. } = self;
        let Some(redaction) = &status.redaction else {
            ensure!(
                args.redact_key_file.is_none(),
                "{tenant}: --redact-key-file is given, but no rule of limits.redact applies to this import"
            );
            return Ok(None);
        };

        let key_file = args.redact_key_file.clone().or_else(|| redaction.settings.key_file.clone());
        let advice = "give --redact-key-file a copy of the distributors' key";
        let redactor = Redactor::load(&RedactionSettings { key_file, ..redaction.settings.clone() })
            .map_err(|why| anyhow!("{tenant}: {}; {advice}", why.within("limits.redact").text))?;
        match &redaction.key_id {
            Some(id) => ensure!(*id == redactor.key_id(), "{tenant}: the server redacts with another key; {advice}"),
            None => progress.print(&format!(
                "warning: {tenant}: the compactor cannot read limits.redact.key_file, so it is unknown whether this is \
                 the same key; with another one, hashed rows are stored twice"
            )),
        }
        Ok(Some(redactor))
    }

    /// Returns the labels that a pushed copy of a series or stream has after its redaction.
    pub fn redact_labels(&self, labels: Labels) -> Labels {
        self.redactor.as_ref().and_then(|redactor| redactor.start_run().redact_labels(&labels)).unwrap_or(labels)
    }

    /// Removes the windows that have expired entirely, and warns of all that retentions leave out.
    pub fn skip_expired(&self, windows: &mut Vec<SourceWindow>) {
        let UploadTarget { tenant, signal, .. } = self;
        for DeleteRequest { query, end, .. } in self.retentions_within(total_range(windows)) {
            let (rows, setting) = if query.is_empty() { ("all", signal.name()) } else { (query.as_str(), "shorter") };
            let end = self.format_time(end + 1);
            self.progress.print(&format!(
                "warning: {tenant}: skipping {rows} before {end}, which has expired (limits.retention.{setting})"
            ));
        }
        windows.retain(|window| window.range.max >= self.status.oldest_time);
    }

    pub fn has_expired_rows(&self, range: TimeRange) -> bool {
        self.retentions_within(range).next().is_some()
    }

    pub fn is_cut_by_retention(&self, range: TimeRange) -> bool {
        self.retentions_within(range).any(|request| request.end < range.max)
    }

    fn retentions_within(&self, range: TimeRange) -> impl Iterator<Item = &DeleteRequest> {
        self.expired.requests().iter().filter(move |request| request.end >= range.min)
    }

    /// Hashes all that decides which rows a window has. A window that a retention cuts is another one in each run.
    pub fn window_id(&self, window: &SourceWindow) -> u64 {
        let SourceWindow { range, origin, .. } = window;
        let ImportArgs { selector, label, drop_label, .. } = self.args;
        // A content already has the labels. With other dropped ones, the same totals would be added again.
        let drop_label = if window.content.is_some() { &[] } else { drop_label.as_slice() };
        let mut facts = json!([origin, range.min, range.max, selector, label, drop_label]);
        for request in self.retentions_within(*range) {
            facts = json!([facts, request.query, request.end.min(range.max)]);
        }
        let id = xxhash_rust::xxh3::xxh3_64(facts.to_string().as_bytes());
        window.content.map_or(id, |content| id & !CONTENT_BITS | content & CONTENT_BITS)
    }

    /// Whether an earlier run has stored other rows for a window with a `content`.
    pub fn has_other_content(&self, window: &SourceWindow) -> bool {
        if window.content.is_none() {
            return false;
        }
        let id = self.window_id(window);
        self.status.receipts.iter().any(|receipt| receipt.window != id && (receipt.window ^ id) & !CONTENT_BITS == 0)
    }

    pub fn receipts_by_window(&self) -> HashMap<u64, Vec<ImportReceipt>> {
        let mut by_window: HashMap<u64, Vec<ImportReceipt>> = HashMap::new();
        for receipt in &self.status.receipts {
            by_window.entry(receipt.window).or_default().push(*receipt);
        }
        by_window
    }

    pub fn announce_work(&self, range: TimeRange, missing: &[SourceWindow], window_count: usize) {
        for window in missing {
            self.progress.add_work(window.weight);
        }
        if window_count > 0 {
            let range = self.format_range(range);
            let missing = missing.len();
            self.progress.print(&format!("{}: {range}, {missing} of {window_count} windows to read", self.tenant));
        }
    }

    pub fn print_tally(&self, range: TimeRange, tally: ImportTally) {
        let read = format_rows(tally.read, self.signal);
        let of_stated = tally.stated.map(|rows| format!(" of {} in the source", HumanCount(rows))).unwrap_or_default();
        let reasons = if self.has_expired_rows(range) { "expired, repeated or deleted" } else { "repeated or deleted" };
        let verb = if self.server.is_dry_run { "would add" } else { "added" };
        let [skipped, added, stored] = [tally.skipped, tally.added, tally.stored].map(HumanCount);
        self.progress.print(&format!(
            "{}: read {read}{of_stated}; {skipped} were {reasons}; {verb} {added}; Ouro has {stored}",
            self.tenant
        ));
    }

    pub fn describe_stop(&self, window: &SourceWindow) -> String {
        format!("the import of {} stopped in {}", self.tenant, self.format_range(window.range))
    }

    pub fn format_range(&self, range: TimeRange) -> String {
        format!("{} to {}", self.format_time(range.min), self.format_time(range.max + 1))
    }

    fn format_time(&self, time: i64) -> String {
        format_time(time * (1_000_000 / self.signal.units_per_milli()))
    }
}

pub fn total_range(windows: &[SourceWindow]) -> TimeRange {
    windows.iter().fold(TimeRange::EMPTY, |all, window| all.union(window.range))
}

/// Returns the rows that queries hide because of their age.
pub fn expired_rows(status: &ImportStatus, signal: Signal) -> anyhow::Result<HiddenRows> {
    let too_old = DeleteRequest {
        version: 0,
        signal,
        query: String::new(),
        start: i64::MIN,
        end: status.oldest_time.saturating_sub(1),
        created: 0,
        progress: DeleteProgress::Received,
    };
    let requests = std::iter::once(&too_old).chain(&status.shorter_retentions);
    Ok(HiddenRows::from_requests(requests.filter(|request| request.end >= 0))?)
}
