//! Counts subtract deleted lines only once their request can no longer be cancelled. A ranking publishes text from
//! these lines, so it subtracts them itself until then.

use crate::definition::ChosenPanel;
use control::catalog::Catalog;
use control::catalog::counts::{CountOutput, CountProgress, changes_counts};
use control::deletes::DeleteRequest;
use counts::CountError;
use delete_filter::HiddenRows;
use logql::{AdditiveQuery, LogqlExpr};
use model::{Signal, TenantId, TimeRange};
use querier::{LineSumRequest, Querier};
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

/// As in the steps of counts.
const MAX_EVALUATED_INTERVALS: i64 = 32;
/// Fractions that are added up in another order can differ by this share.
const ROUNDING_SHARE: f64 = 1e-9;

/// By the value of the ranked label.
type RankedSums = BTreeMap<String, f64>;

pub struct DeletedLineReader<'a> {
    pub querier: &'a Querier,
    pub admitted: TenantAccess<ReadAccess>,
    /// Its counts are those that the ranking has read.
    pub catalog: Arc<Catalog>,
    pub label: &'a str,
    /// The Unix milliseconds of the ranked samples.
    pub period: TimeRange,
}

pub fn has_deleted_lines(catalog: &Catalog, panel: &ChosenPanel) -> bool {
    panel.find_counts(catalog).iter().any(|count| !list_requests(catalog, &panel.tenant, count, false).is_empty())
}

fn list_requests(
    catalog: &Catalog,
    tenant: &TenantId,
    count: &CountProgress,
    are_subtracted: bool,
) -> Vec<DeleteRequest> {
    let mut requests = Vec::new();
    for request in catalog.deletes().tenant_requests(tenant) {
        if changes_counts(request) && count.has_subtracted(request.version) == are_subtracted {
            requests.push(DeleteRequest::clone(request));
        }
    }
    requests
}

impl DeletedLineReader<'_> {
    pub async fn subtract_from(&self, panel: &ChosenPanel, rows: &mut Vec<(String, f64)>) -> Result<(), CountError> {
        for count in panel.find_counts(&self.catalog) {
            for output in &count.definition.outputs {
                if output.record == panel.metric {
                    self.subtract_output(count, output, rows).await?;
                }
            }
        }
        Ok(())
    }

    /// Subtracts the difference that hiding each request makes, so a line that several select counts once.
    async fn subtract_output(
        &self,
        count: &CountProgress,
        output: &CountOutput,
        rows: &mut Vec<(String, f64)>,
    ) -> Result<(), CountError> {
        let tenant = self.admitted.tenant();
        let whole_query = logql::check_additive(&logql::parse_stored(&output.expr)?, interval_ns(count))?;
        let ranked_lines = count.definition.lines_of(self.period).intersect(count.line_times());
        let mut hidden = list_requests(&self.catalog, tenant, count, true);

        for request in list_requests(&self.catalog, tenant, count, false) {
            let start = count.subtracted_until(request.version).unwrap_or(request.start);
            let range = TimeRange::new(start, request.end).intersect(ranked_lines);
            let query = match logql::parse_stored(&request.query) {
                Ok(LogqlExpr::Log(deleted)) => whole_query.clone().narrowed_to(&deleted),
                _ => whole_query.clone(),
            };

            let before = self.sum_lines(count, output, &query, range, &hidden).await?;
            if rows.iter().any(|(name, _)| before.contains_key(name)) {
                hidden.push(request);
                let after = self.sum_lines(count, output, &query, range, &hidden).await?;
                subtract_difference(rows, &before, &after);
            }
        }
        Ok(())
    }

    async fn sum_lines(
        &self,
        count: &CountProgress,
        output: &CountOutput,
        query: &AdditiveQuery,
        range: TimeRange,
        hidden: &[DeleteRequest],
    ) -> Result<RankedSums, CountError> {
        let objects = self.list_counted_objects(count, range);
        if objects.is_empty() {
            return Ok(RankedSums::new());
        }
        let request = LineSumRequest {
            query: query.clone(),
            interval_ns: interval_ns(count),
            includes_start: count.definition.includes_start,
            max_intervals: MAX_EVALUATED_INTERVALS,
            catalog: self.catalog.clone(),
            objects,
            counted: Vec::new(),
            range,
            hidden: Arc::new(node::run_blocking(|| HiddenRows::from_requests(hidden))?),
        };
        let found = self.querier.sum_lines(&self.admitted, request).await?;
        if !found.unreadable.is_empty() {
            return Err(CountError::UnreadableLines);
        }

        let mut sums = RankedSums::new();
        for series in found.series {
            let labels = series.labels();
            let Some(name) = output.labels.get(self.label).map(String::as_str).or(labels.get(self.label)) else {
                continue;
            };
            *sums.entry(name.to_owned()).or_default() += series.points.iter().map(|point| point.1).sum::<f64>();
        }
        Ok(sums)
    }

    fn list_counted_objects(&self, count: &CountProgress, range: TimeRange) -> Vec<String> {
        let sources = self.catalog.count_sources(self.admitted.tenant(), Signal::Logs);
        let counted = sources.filter(|source| count.has_counted(source) && !source.times.intersect(range).is_empty());
        counted.map(|source| source.name.to_owned()).collect()
    }
}

fn interval_ns(count: &CountProgress) -> i64 {
    count.definition.interval_ms * Signal::Logs.units_per_milli()
}

/// Removes the rows of which nothing remains.
fn subtract_difference(rows: &mut Vec<(String, f64)>, before: &RankedSums, after: &RankedSums) {
    rows.retain_mut(|(name, value)| {
        let Some(sum) = before.get(name.as_str()).copied() else { return true };
        let rest = after.get(name.as_str()).copied();
        *value -= sum - rest.unwrap_or(0.0);
        rest.is_some() || *value > sum.abs() * ROUNDING_SHARE
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_goes_with_its_last_line() {
        for (ranked, before, after, expected) in [
            (10.0, None, None, Some(10.0)),
            (10.0, Some(10.0), None, None),
            (10.0, Some(4.0), None, Some(6.0)),
            (10.0, Some(10.0), Some(3.0), Some(3.0)),
            (0.1 + 0.2, Some(0.3), None, None),
        ] {
            let sums = |sum: Option<f64>| RankedSums::from_iter(sum.map(|sum| ("a".to_owned(), sum)));
            let mut rows = vec![("a".to_owned(), ranked)];
            subtract_difference(&mut rows, &sums(before), &sums(after));
            assert_eq!(rows.first().map(|row| row.1), expected);
        }
    }
}
