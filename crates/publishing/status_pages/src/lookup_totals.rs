//! Reads the totals of one name from the samples of exact rules. The view is all that a visitor learns.

use crate::definition::{ChosenLookup, ChosenPanel, LookupBreakdown, PanelUnit, RECENT_DAYS};
use crate::error::PageError;
use crate::sources::deleted_lines::has_deleted_lines;
use crate::sources::panels::{format_ranked_name, query_readable};
use crate::view::RankedValue;
use control::catalog::Catalog;
use control::catalog::imports::MONTH_TOTAL_LABEL;
use integrity::usage_reports::format_day;
use model::quoting::quoted;
use page_html::format::DAY_SECONDS;
use querier::{DirectQuery, FloatAnswer, Querier, RuleSamples};
use serde::Serialize;
use std::collections::BTreeMap;
use tenancy::{ReadAccess, TenantAccess};

const MAX_BREAKDOWN_ROWS: usize = 50;
const DAY_MS: i64 = DAY_SECONDS * 1000;
/// The length of `2026-03`.
const MONTH_CHARS: usize = 7;

/// Days and months are in UTC. Those without a sample are left out.
#[derive(Serialize)]
pub struct LookupView {
    pub title: String,
    pub label: String,
    pub name: String,
    pub is_found: bool,
    /// Unix seconds.
    pub generated: i64,
    pub is_incomplete: bool,
    /// Since the start of this month a year ago.
    pub days: BTreeMap<String, f64>,
    pub months: BTreeMap<String, f64>,
    /// The first day of `recent_total` and of the breakdowns.
    pub recent_since: String,
    pub recent_total: f64,
    pub breakdowns: Vec<BreakdownView>,
    /// The last day whose total is an imported one, counted from 1970.
    #[serde(skip)]
    last_imported_day: Option<i64>,
}

#[derive(Serialize)]
pub struct BreakdownView {
    pub label: String,
    /// The greatest first.
    pub rows: Vec<RankedValue>,
    /// What `recent_total` has beyond the rows: rarer values, and lines without the label.
    pub other: f64,
}

pub struct LookupReader<'a> {
    pub querier: &'a Querier,
    pub admitted: TenantAccess<ReadAccess>,
    pub catalog: &'a Catalog,
    pub lookup: &'a ChosenLookup,
    /// Whether the lines that are not counted yet are too many to read.
    pub is_busy: bool,
    /// Unix seconds.
    pub now: i64,
}

impl LookupReader<'_> {
    pub async fn read_view(&self, typed: &str) -> Result<LookupView, PageError> {
        let mut view = self.read_days(typed).await?;
        // People write `Zope.SQL` for `zope-sql`.
        let normalized = line_reading::normalize_project(typed);
        if !view.is_found && normalized != typed {
            let other = self.read_days(&normalized).await?;
            view = if other.is_found { other } else { view };
        }
        if view.recent_total > 0.0 {
            for breakdown in &self.lookup.breakdowns {
                self.add_breakdown(&mut view, breakdown).await?;
            }
        }
        Ok(view)
    }

    /// A day with lines and an imported total has the greater of them. The lines may be a part of that day, such as
    /// one that came late, and the total has them too. The same holds for a month, whose imported total is in no day.
    async fn read_days(&self, name: &str) -> Result<LookupView, PageError> {
        let tomorrow = self.now / DAY_SECONDS + 1;
        let (period_label, _) = MONTH_TOTAL_LABEL;
        let series = self.select(&self.lookup.metric, name);
        let first_day = first_day_of_year_ago(self.now);
        let by_day = |sum: &str| {
            let text = format!("{sum}(sum_over_time({{{series}}}[1d]))");
            DirectQuery::range(text, (first_day + 1) * DAY_MS, tomorrow * DAY_MS, DAY_MS)
        };
        let counted = self.run(by_day("sum"), RuleSamples::Counted).await?;
        let imported = self.run(by_day(&format!("sum by ({period_label}) ")), RuleSamples::Other).await?;

        let mut totals = BTreeMap::from_iter(list_days(&counted, false));
        let mut last_imported_day = None;
        for (day, total) in list_days(&imported, false) {
            if totals.get(&day).is_none_or(|own| *own < total) {
                totals.insert(day, total);
                last_imported_day = Some(day);
            }
        }

        let mut view = LookupView {
            title: self.lookup.title.clone(),
            label: self.lookup.label.clone(),
            name: name.to_owned(),
            is_found: false,
            generated: self.now,
            is_incomplete: is_incomplete(&counted) || is_incomplete(&imported),
            days: BTreeMap::new(),
            months: BTreeMap::new(),
            recent_since: format_day(tomorrow - RECENT_DAYS),
            recent_total: 0.0,
            breakdowns: Vec::new(),
            last_imported_day,
        };
        for (day, value) in totals {
            let day = format_day(day);
            *view.months.entry(day[..MONTH_CHARS].to_owned()).or_default() += value;
            if day >= view.recent_since {
                view.recent_total += value;
            }
            view.days.insert(day, value);
        }
        for (last_day, total) in list_days(&imported, true) {
            let month = view.months.entry(format_day(last_day)[..MONTH_CHARS].to_owned()).or_default();
            *month = month.max(total);
        }
        view.is_found = !view.months.is_empty();
        Ok(view)
    }

    async fn add_breakdown(&self, view: &mut LookupView, breakdown: &LookupBreakdown) -> Result<(), PageError> {
        let metric = breakdown.metric.as_ref().unwrap_or(&self.lookup.metric);
        // Counts keep deleted lines until their request can no longer be cancelled, and these values are their text.
        let tenant = self.lookup.tenant.clone();
        let panel =
            ChosenPanel { tenant, title: String::new(), metric: metric.clone(), top: None, unit: PanelUnit::Count };
        if has_deleted_lines(self.catalog, &panel) {
            view.is_incomplete = true;
            return Ok(());
        }

        let tomorrow = self.now / DAY_SECONDS + 1;
        let first_day = tomorrow - RECENT_DAYS;
        let first_counted_day = view.last_imported_day.map_or(first_day, |day| first_day.max(day + 1));
        let (period_label, _) = MONTH_TOTAL_LABEL;
        let series = format!("{{{}, {period_label}=\"\"}}", self.select(metric, &view.name));
        let mut totals = BTreeMap::<String, f64>::new();
        for (days, samples) in
            [(first_day..first_counted_day, RuleSamples::Other), (first_counted_day..tomorrow, RuleSamples::Counted)]
        {
            if days.is_empty() {
                continue;
            }
            let text =
                format!("sum by ({}) (sum_over_time({series}[{}d]))", quoted(&breakdown.label), days.end - days.start);
            let answer = self.run(DirectQuery::instant(text, days.end * DAY_MS), samples).await?;
            view.is_incomplete |= is_incomplete(&answer);
            for own in &answer.series {
                if let (Some(name), [(_, value)]) = (own.labels.get(&breakdown.label), &own.points[..])
                    && value.is_finite()
                {
                    *totals.entry(format_ranked_name(name)).or_default() += value;
                }
            }
        }

        let mut rows = Vec::from_iter(totals.into_iter().map(|(name, value)| RankedValue { name, value }));
        rows.sort_by(|a, b| b.value.total_cmp(&a.value).then_with(|| a.name.cmp(&b.name)));
        rows.truncate(MAX_BREAKDOWN_ROWS);
        let other = (view.recent_total - rows.iter().map(|row| row.value).sum::<f64>()).max(0.0);
        view.breakdowns.push(BreakdownView { label: breakdown.label.clone(), rows, other });
        Ok(())
    }

    /// Returns matchers, without their braces.
    fn select(&self, metric: &str, name: &str) -> String {
        format!("__name__={}, {}={}", quoted(metric), quoted(&self.lookup.label), quoted(name))
    }

    async fn run(&self, query: DirectQuery, rule_samples: RuleSamples) -> Result<FloatAnswer, PageError> {
        let query =
            DirectQuery { rule_samples, is_stored_only: self.is_busy || rule_samples == RuleSamples::Other, ..query };
        let run = |query: DirectQuery| async move { self.querier.query_metrics(&self.admitted, &query).await };
        Ok(query_readable(query, run).await?)
    }
}

/// The sample at midnight has the day before it.
fn list_days(answer: &FloatAnswer, is_of_months: bool) -> impl Iterator<Item = (i64, f64)> {
    let (period_label, month) = MONTH_TOTAL_LABEL;
    let wanted = answer.series.iter().filter(move |own| (own.labels.get(period_label) == Some(month)) == is_of_months);
    let points = wanted.flat_map(|series| &series.points);
    points.filter(|(_, value)| value.is_finite()).map(|(time_ms, value)| (time_ms / DAY_MS - 1, *value))
}

fn is_incomplete(answer: &FloatAnswer) -> bool {
    answer.lacks_lines || !answer.warnings.is_empty()
}

/// Counted from 1970.
fn first_day_of_year_ago(now: i64) -> i64 {
    let epoch = jiff::civil::date(1970, 1, 1);
    let today = epoch.saturating_add(jiff::SignedDuration::from_secs(now));
    today.first_of_month().saturating_sub(jiff::Span::new().years(1)).duration_since(epoch).as_hours() / 24
}
