//! The summary of the lines that heads have not encoded. These are few, so it is made anew for each request.

use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::log_rows::log_reader::head_pages;
use crate::log_rows::visible_rows::filter_pages;
use crate::rows::tenant_rows::TenantRows;
use delete_filter::HiddenRows;
use eval::source::produce_pages;
use insights::{LogSummary, SummaryBuilder};
use model::{Matcher, Signal, TimeRange};
use std::sync::Arc;
use transport::v1::{PartUse, SelectKind};

pub struct SummarizedHeads {
    pub summary: Arc<LogSummary>,
    /// The objects and head parts with all other rows.
    pub objects: Vec<String>,
    pub hidden: Arc<HiddenRows>,
}

impl TenantRows {
    pub(super) fn summarize_heads(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<SummarizedHeads, QueryError> {
        let snapshot = self.snapshot(&HeadQuery {
            matchers,
            range,
            max_bytes: self.budget.remaining_read(),
            parts: PartUse::Encode,
            ..HeadQuery::new(&self.tenant, Signal::Logs, SelectKind::Rows)
        })?;
        let hidden = self.all_hidden_lines(&snapshot)?;
        let rows = produce_pages(filter_pages(hidden.clone(), head_pages(snapshot.heads, None)));
        let summary = self.summarize(rows, 1, &mut SummaryBuilder::default())?;
        Ok(SummarizedHeads { summary, objects: snapshot.objects, hidden })
    }
}
