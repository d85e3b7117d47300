//! Reads the panels of a page from the samples of exact rules.

use super::deleted_lines::{DeletedLineReader, has_deleted_lines};
use crate::definition::{ChosenPanel, MAX_NAME_CHARS, SHOWN_DAYS, TopValues};
use crate::error::PageError;
use crate::readings::PanelReading;
use control::catalog::Catalog;
use control::catalog::counts::CountProgress;
use counts::CountError;
use counts::figures::is_recorded_by_rule;
use model::TimeRange;
use page_html::format::DAY_SECONDS;
use querier::{DirectQuery, FloatAnswer, Querier, QueryError, RuleSamples};
use tenancy::{ReadAccess, TenantAccess};

/// So many further values are ranked, to take the places of those that lose deleted lines.
const SPARE_ROWS: usize = 100;

impl ChosenPanel {
    pub fn find_counts<'a>(&self, catalog: &'a Catalog) -> Vec<&'a CountProgress> {
        let Some(counts) = catalog.tenant_counts(&self.tenant) else { return Vec::new() };
        let all = counts.progress.values();
        all.filter(|count| count.definition.outputs.iter().any(|output| output.record == self.metric)).collect()
    }

    pub fn count_revision(&self, catalog: &Catalog) -> Option<u64> {
        self.find_counts(catalog).iter().map(|count| count.revision).max()
    }
}

pub async fn read_panel(
    querier: &Querier,
    admitted: &TenantAccess<ReadAccess>,
    panel: &ChosenPanel,
    now: i64,
) -> Result<PanelReading, PageError> {
    let catalog = querier.newest_catalog().await?;
    let count = panel.find_counts(&catalog).into_iter().min_by_key(|count| count.until_ms.is_some());
    let (start, end) =
        choose_period(panel, count.map_or(DAY_SECONDS, |count| count.definition.interval_ms / 1000), now);
    let must_subtract = has_deleted_lines(&catalog, panel);

    let spare_rows = if must_subtract { SPARE_ROWS } else { 0 };
    // Deleted lines can be subtracted only from what is counted.
    let is_stored_only = must_subtract && panel.top.is_some();
    let query = DirectQuery {
        rule_samples: RuleSamples::Published,
        is_stored_only,
        ..build_query(panel, start, end, spare_rows)
    };
    let run = move |query: DirectQuery| async move { querier.query_metrics(admitted, &query).await };
    let mut reading = convert_answer(panel, query_readable(query, run).await?, end);
    reading.is_incomplete |= count.is_some_and(|count| count.error.is_some());
    if !is_recorded_by_rule(&catalog, &panel.tenant, &panel.metric) && reading.days.is_empty() && reading.top.is_empty()
    {
        reading.unknown_metric = Some(panel.metric.clone());
    }
    let Some(top) = &panel.top else { return Ok(reading) };

    if must_subtract {
        if panel.count_revision(&querier.last_catalog()) != panel.count_revision(&catalog) {
            return Err(CountError::Outdated.into());
        }
        let period = TimeRange::new(start * 1000 + 1, end * 1000);
        let admitted = admitted.clone().for_own_reads();
        let deleted = DeletedLineReader { querier, admitted, catalog, label: &top.label, period };
        deleted.subtract_from(panel, &mut reading.top).await?;
    }

    reading.top.sort_by(|a, b| b.1.total_cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
    reading.top.truncate(top.limit);
    for (name, _) in &mut reading.top {
        *name = format_ranked_name(name);
    }
    Ok(reading)
}

/// Strangers choose these names, and the page's JSON may be printed to a terminal.
pub fn format_ranked_name(name: &str) -> String {
    printing::single_line(name).chars().take(MAX_NAME_CHARS).collect()
}

/// A ranking includes the open interval, unless that is a day: a day that has just begun would rank almost nothing.
pub fn choose_period(panel: &ChosenPanel, interval_seconds: i64, now: i64) -> (i64, i64) {
    let midnight = now - now % DAY_SECONDS;
    let (days, end) = match &panel.top {
        None => (SHOWN_DAYS, midnight + DAY_SECONDS),
        Some(top) if (1..DAY_SECONDS).contains(&interval_seconds) => {
            (top.days, now - now % interval_seconds + interval_seconds)
        }
        Some(top) => (top.days, midnight),
    };
    (end - days * DAY_SECONDS, end)
}

fn build_query(panel: &ChosenPanel, start: i64, end: i64, spare_rows: usize) -> DirectQuery {
    let Some(top) = &panel.top else {
        return DirectQuery::range(panel.query(), (start + DAY_SECONDS) * 1000, end * 1000, DAY_SECONDS * 1000);
    };
    let top = Some(TopValues { limit: top.limit + spare_rows, ..top.clone() });
    DirectQuery::instant(ChosenPanel { top, ..panel.clone() }.query(), end * 1000)
}

/// Fails if the answer is empty because rows are unreadable. It must not replace the last good one.
pub async fn query_readable<F: Future<Output = Result<FloatAnswer, QueryError>>>(
    query: DirectQuery,
    run: impl Fn(DirectQuery) -> F,
) -> Result<FloatAnswer, QueryError> {
    let answer = run(query.clone()).await?;
    if answer.series.is_empty() && !answer.warnings.is_empty() {
        return run(DirectQuery { require_complete: true, ..query }).await;
    }
    Ok(answer)
}

pub fn convert_answer(panel: &ChosenPanel, answer: FloatAnswer, end: i64) -> PanelReading {
    let is_incomplete = answer.lacks_lines || !answer.warnings.is_empty();
    let mut reading = PanelReading { end, is_incomplete, ..PanelReading::default() };
    for series in answer.series {
        for (time_ms, value) in series.points.into_iter().filter(|point| point.1.is_finite()) {
            if let Some(top) = &panel.top {
                reading.top.push((series.labels.get(&top.label).unwrap_or_default().to_owned(), value));
            } else {
                // The sample at midnight has the day before it.
                reading.days.insert(time_ms / 1000 / DAY_SECONDS - 1, value);
            }
        }
    }
    reading
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranked_names_have_no_control_characters() {
        assert_eq!(format_ranked_name("é\u{1b}\u{7}\u{9b}\u{202e}\n"), r"é\x1b\x07\u009b\u202e\n");
    }
}
