//! One tenant's series for the PromQL engine, and its metadata and exemplars: those that it has pushed, and those that
//! are computed from its spans.

mod rule_samples;

use crate::backends::shard_heads::HeadQuery;
use crate::error::{QueryError, in_object};
use crate::metric_rows::closed_range::ClosedRange;
use crate::metric_rows::count_history::{RuleSamples, find_count_history};
use crate::metric_rows::count_partitions::{CountPartitions, SeriesNeed, find_finest_partition};
use crate::metric_rows::head_series::read_head_series;
use crate::metric_rows::lacking_sums::add_to_series;
use crate::metric_rows::object_series::{MatchedObjects, find_matched_objects};
use crate::metric_rows::open_series::OpenSeries;
use crate::metric_rows::series_pushdown::{self, HeadPeriod, SeriesPlan};
use crate::metric_rows::time_slices::{SlicePlanner, SlicedTenant, find_slice_end};
use crate::object_cache::object_alias::stored_name;
use crate::rows::signal_reader::{LabelValues, SignalReader};
use crate::rows::tenant_rows::{RowSnapshot, TenantRows, TenantScope};
use crate::span_series::{ChargedFamilies, PushedSpanMetrics, SpanCounterReader};
use crate::uncounted_lines::selected_outputs::selects_rule;
use crate::uncounted_lines::{READ_ATTEMPTS, UncountedReader};
use builtin_signals::series_projection;
use eval::source::{PartialResult, SampleSelection, SelectHints, SeriesIter};
use metrics::MetricPartReader;
use model::clock::unix_millis;
use model::{Exemplar, Labels, Matcher, MetricMetadata, SeriesSamples, Signal, TimeRange};
use span_metrics::{CounterFamily, span_metric_metadata};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use transport::rows;
use transport::v1::SelectKind;
use transport::v1::select_reply::Reply;

#[derive(Clone)]
pub struct SeriesReader {
    rows: TenantRows,
    /// Set if only samples of a closed range are needed.
    closed: Option<Arc<ClosedRange>>,
    /// A limit for the series of each head in one selection, below that of the query.
    max_head_bytes: u64,
    /// `None` if only stored series are wanted, in the order of their labels.
    spans: Option<SpanCounterReader>,
    slices: SlicePlanner,
    rule_samples: RuleSamples,
    /// Set if the metrics of exact rules also get the lines that their counts lack.
    uncounted: Option<Arc<UncountedReader>>,
}

impl SeriesReader {
    /// Returns a reader that does not ask the heads within the closed part of a range, or `None` if a shard cannot be
    /// asked where that part ends. Its results are cached, so it adds no uncounted lines.
    pub async fn restrict_to_closed(&self, range: TimeRange) -> Result<Option<SeriesReader>, QueryError> {
        let closed = ClosedRange::find(&self.rows, range).await?;
        Ok(closed.map(|closed| SeriesReader { closed: Some(Arc::new(closed)), uncounted: None, ..self.clone() }))
    }

    pub fn with_head_limit(&self, max_head_bytes: u64) -> SeriesReader {
        SeriesReader { max_head_bytes, ..self.clone() }
    }

    pub fn without_span_series(&self) -> SeriesReader {
        SeriesReader { spans: None, uncounted: None, ..self.clone() }
    }

    pub fn with_rule_samples(&self, rule_samples: RuleSamples) -> SeriesReader {
        SeriesReader { rule_samples, ..self.clone() }
    }

    pub fn with_uncounted_lines(&self, uncounted: Arc<UncountedReader>) -> SeriesReader {
        SeriesReader { uncounted: Some(uncounted), ..self.clone() }
    }

    /// See [`UncountedReader::list_lacking_metrics`].
    pub fn list_lacking_metrics(&self) -> Vec<String> {
        self.uncounted.as_ref().map(|uncounted| uncounted.list_lacking_metrics(&self.rows.tenant)).unwrap_or_default()
    }

    /// See [`UncountedReader::find_first_time`].
    pub fn find_first_uncounted(&self, matchers: &[Matcher], range: TimeRange) -> Option<i64> {
        self.uncounted_reader(matchers)?.find_first_time(&self.rows, matchers, self.rows.retention.clip(range))
    }

    /// Returns `None` if a selector gets no uncounted lines.
    fn uncounted_reader(&self, matchers: &[Matcher]) -> Option<&UncountedReader> {
        let uncounted = self.uncounted.as_deref()?;
        if selects_rule(&self.rows, matchers) { Some(uncounted) } else { None }
    }

    /// Finds the selected series, and receives those of heads.
    pub fn open_series(&self, selection: &SampleSelection<'_>) -> Result<OpenSeries, QueryError> {
        let matchers = selection.matchers;
        let Some(uncounted) = self.uncounted_reader(matchers) else { return self.open_without_lines(selection) };
        let range = self.rows.retention.clip(selection.range);
        // Only a sum may get a series in pieces. Otherwise the pieces must be matched by all their labels.
        let is_sum = selection.hints.sums_only;
        let of_stored = if is_sum { selection.clone() } else { SampleSelection::new(matchers, selection.range) };

        for _ in 0..READ_ATTEMPTS {
            let sums = uncounted.sum_lines(&self.rows, matchers, range);
            let Some(sums) = sums.filter(|sums| !sums.series.is_empty()) else {
                return self.open_without_lines(selection);
            };
            let stored = self.open_without_lines(&of_stored)?;
            if sums.are_current(&self.rows, matchers) {
                return self.add_sums(stored, sums.series, range, is_sum);
            }
        }
        uncounted.note_lacking_lines(&self.rows, matchers);
        self.open_without_lines(selection)
    }

    fn add_sums(
        &self,
        mut stored: OpenSeries,
        mut sums: Vec<SeriesSamples>,
        range: TimeRange,
        is_sum: bool,
    ) -> Result<OpenSeries, QueryError> {
        let hidden = self.rows.hidden_rows(&self.rows.backends.catalog.last_fetched(), range, u64::MAX)?;
        for series in &mut sums {
            hidden.remove_from_series(series);
        }
        sums.retain(|series| !series.is_empty());

        if is_sum {
            let earlier = stored.computed.take().into_iter().flatten();
            stored.computed = Some(Box::new(earlier.chain(sums.into_iter().map(Ok))));
            return Ok(stored);
        }
        let mut joined = OpenSeries::of_objects(&self.rows, Vec::new(), range, &SelectHints::default());
        joined.computed = Some(add_to_series(stored.into_series()?, sums));
        Ok(joined)
    }

    fn open_without_lines(&self, selection: &SampleSelection<'_>) -> Result<OpenSeries, QueryError> {
        match self.rule_samples {
            RuleSamples::All => self.open_all_series(selection),
            RuleSamples::Other => self.open_other_series(selection),
            RuleSamples::Published | RuleSamples::Counted => self.open_counted_series(selection),
        }
    }

    fn open_all_series(&self, selection: &SampleSelection<'_>) -> Result<OpenSeries, QueryError> {
        let of_spans = self.span_families(selection.matchers, selection.range)?;
        let computed = match &self.spans {
            Some(spans) if !of_spans.is_empty() => Some(spans.samples(of_spans)),
            _ => None,
        };

        let range = self.rows.retention.clip(selection.range);
        let (mut snapshot, hints) = self.series_snapshot(selection.matchers, range, &selection.hints)?;
        if self.rule_samples == RuleSamples::Other {
            let catalog = &snapshot.catalog;
            snapshot.objects.retain(|name| !catalog.block(stored_name(name)).is_some_and(|block| block.has_counts()));
        }
        let stored = self.open_snapshot(snapshot, &SampleSelection { matchers: selection.matchers, range, hints })?;
        Ok(OpenSeries { computed, ..stored })
    }

    /// Opens a snapshot without heads. As in [`Self::series_snapshot`], no hints apply if rows may be hidden.
    fn open_with_hints(
        &self,
        mut snapshot: RowSnapshot,
        mut selection: SampleSelection<'_>,
    ) -> Result<OpenSeries, QueryError> {
        if snapshot.hidden.may_hide_selection(selection.matchers) {
            selection.hints = SelectHints::default();
        } else {
            snapshot.hidden = Arc::default();
        }
        self.open_snapshot(snapshot, &selection)
    }

    fn open_snapshot(&self, snapshot: RowSnapshot, selection: &SampleSelection<'_>) -> Result<OpenSeries, QueryError> {
        let TenantRows { backends, tenant, budget, .. } = &self.rows;
        let find_objects = || find_matched_objects(backends, tenant, &snapshot.objects, selection.matchers, budget);
        let need = match &self.spans {
            None => SeriesNeed::Sorted,
            Some(_) if selection.hints.sums_only => SeriesNeed::Sums,
            Some(_) => SeriesNeed::Whole,
        };
        let projection = series_projection(&selection.hints);
        let mut of_count = CountPartitions::find(&self.rows, &snapshot, selection.matchers, need, &projection)?;
        let mut objects = if of_count.is_none() { find_objects()? } else { Vec::new() };
        let (heads, head_charge) = read_head_series(snapshot.heads, budget)?;
        if of_count.is_some() && !heads.is_empty() {
            // These series may lack the label that would tell their partition.
            of_count = None;
            objects = find_objects()?;
        }

        Ok(OpenSeries {
            objects,
            of_count,
            heads,
            head_charge,
            hidden: snapshot.hidden,
            computed: None,
            range: selection.range,
            projection,
            splits: backends.splits,
        })
    }

    /// Like [`Self::open_series`], for some blocks alone.
    pub fn open_blocks(
        &self,
        catalog: &Arc<control::catalog::Catalog>,
        blocks: &[String],
        selection: &SampleSelection<'_>,
    ) -> Result<OpenSeries, QueryError> {
        let TenantRows { backends, tenant, retention, budget, partial, .. } = &self.rows;
        let range = retention.clip(selection.range);
        let names = blocks.iter().filter_map(|name| partial.readable_name(name.clone())).collect();
        let RowSnapshot { objects, heads, hidden, .. } = self.rows.stored_snapshot(catalog.clone(), names, range)?;

        let objects = find_matched_objects(backends, tenant, &objects, selection.matchers, budget)?;
        let (heads, head_charge) = read_head_series(heads, budget)?;
        let projection = series_projection(&SelectHints::default());
        let splits = backends.splits;
        Ok(OpenSeries {
            objects,
            of_count: None,
            heads,
            head_charge,
            hidden,
            computed: None,
            range,
            projection,
            splits,
        })
    }

    /// Lets other members evaluate `task` for as many of the selected series as they can, and opens the rest.
    pub fn plan_task(&self, selection: &SampleSelection<'_>, task: &[u8]) -> Result<SeriesPlan, QueryError> {
        if let Some(finished) = self.evaluate_in_heads(selection, task)? {
            return Ok(SeriesPlan { finished, ..SeriesPlan::default() });
        }
        series_pushdown::share_with_peers(&self.rows, self.open_series(selection)?, selection.matchers, task)
    }

    fn evaluate_in_heads(
        &self,
        selection: &SampleSelection<'_>,
        task: &[u8],
    ) -> Result<Option<Vec<PartialResult>>, QueryError> {
        if !self.may_be_only_in_heads(selection.matchers, selection.range)? {
            return Ok(None);
        }
        let range = self.rows.retention.clip(selection.range);
        let in_heads = series_pushdown::evaluate_in_heads(&self.rows, selection.matchers, range, task);
        self.rows.runtime.block_on(self.rows.budget.run_until_cancelled(in_heads))
    }

    /// Leaders have no samples of a closed range or of counts, and no series of spans.
    fn may_be_only_in_heads(&self, matchers: &[Matcher], range: TimeRange) -> Result<bool, QueryError> {
        let reads_counts = self.rule_samples != RuleSamples::All || self.uncounted_reader(matchers).is_some();
        let is_closed = self.closed.as_ref().is_some_and(|closed| closed.contains(range));
        Ok(!is_closed && !reads_counts && !self.may_have_span_series(matchers, range)?)
    }

    /// Returns the stored series of a selection by the last copy of the catalog, without asking the heads. Returns
    /// `None` if other queriers are known to be unable to read the selection.
    pub(super) fn preview_objects(
        &self,
        selection: &SampleSelection<'_>,
    ) -> Result<Option<MatchedObjects>, QueryError> {
        let TenantRows { backends, tenant, signal, retention, budget, partial, .. } = &self.rows;
        let matchers = selection.matchers;
        let range = retention.clip(selection.range);
        if self.rule_samples != RuleSamples::All
            || self.uncounted_reader(matchers).is_some()
            || partial.skips_objects
            || self.is_known_to_hide_samples(matchers, range)
            || self.may_have_span_series(matchers, selection.range)?
        {
            return Ok(None);
        }

        let catalog = backends.catalog.last_fetched();
        let mut names = catalog.objects(*signal, tenant, range, &[]).unwrap_or_default();
        names.retain(|name| catalog.may_match(name, matchers));
        if find_finest_partition(&catalog, &names).is_some() {
            return Ok(None);
        }
        // The query reads these objects too, and reports their errors.
        Ok(find_matched_objects(backends, tenant, &names, matchers, budget).ok())
    }

    /// Returns the end of a range if leaders can evaluate that, but not the whole range.
    pub fn head_period(&self, matchers: &[Matcher], range: TimeRange) -> Result<Option<HeadPeriod>, QueryError> {
        if !self.may_be_only_in_heads(matchers, range)? {
            return Ok(None);
        }
        Ok(series_pushdown::find_head_period(&self.rows, matchers, self.rows.retention.clip(range)))
    }

    /// See [`SlicePlanner::prepare`].
    pub fn prepare_slices<'s>(
        &'s self,
        matchers: &'s [Matcher],
        range: TimeRange,
    ) -> Result<Option<SlicedTenant<'s>>, QueryError> {
        self.slices.prepare(&self.rows, matchers, range)
    }

    /// Returns the stored series with all their labels, and all their samples within a range.
    fn stored_samples(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'static>, QueryError> {
        self.without_span_series().open_all_series(&SampleSelection::new(matchers, range))?.into_series()
    }

    /// Whether series that are computed from spans may match. They are in no object of metrics and no head of them.
    pub fn may_have_span_series(&self, matchers: &[Matcher], range: TimeRange) -> Result<bool, QueryError> {
        self.spans.as_ref().map_or(Ok(false), |spans| Ok(spans.selector(matchers, range)?.is_some()))
    }

    /// Returns the matching series of spans, without what pushed series replace.
    pub fn span_families(&self, matchers: &[Matcher], range: TimeRange) -> Result<ChargedFamilies, QueryError> {
        let Some(spans) = &self.spans else { return Ok(ChargedFamilies::default()) };
        let Some(selector) = spans.selector(matchers, range)? else { return Ok(ChargedFamilies::default()) };
        let read_stored = |matchers: &[Matcher], range| self.stored_samples(matchers, range);
        let pushed =
            PushedSpanMetrics::read(read_stored, &selector.metric_names(), matchers, range, self.rows.budget.charge())?;
        Ok(spans.families(&selector, range)?.without_replaced(&pushed))
    }

    /// Includes replaced series, because only samples tell which they are.
    fn listed_span_families(&self, matchers: &[Matcher], range: TimeRange) -> Result<ChargedFamilies, QueryError> {
        let Some(spans) = &self.spans else { return Ok(ChargedFamilies::default()) };
        let range = spans.listed_range(range);
        let Some(selector) = spans.selector(matchers, range)? else { return Ok(ChargedFamilies::default()) };
        spans.families(&selector, range)
    }

    /// See [`ClosedRange::source_names`].
    pub fn source_names(&self, selectors: &[&[Matcher]], range: TimeRange) -> Option<Vec<String>> {
        let closed = self.closed.as_ref()?;
        let mut names = closed.source_names(&self.rows, selectors, range)?;
        if self.rule_samples != RuleSamples::All {
            // The same objects give other rows than to a client, and others again when a count begins earlier.
            for matchers in selectors {
                let history = find_count_history(&closed.catalog, &self.rows.tenant, matchers);
                names.extend(history.map(|history| format!("{:?} of {history:?}", self.rule_samples)));
            }
        }
        Some(names)
    }

    /// Returns the metadata of the tenant's metric families, with the newest entry of each.
    pub fn metadata(&self) -> Result<BTreeMap<String, BTreeSet<MetricMetadata>>, QueryError> {
        let snapshot = self.snapshot(&self.rows.head_query(SelectKind::Metadata, &[], TimeRange::ALL))?;
        let mut all: BTreeMap<String, BTreeSet<MetricMetadata>> = BTreeMap::new();
        let mut add = |metadata: MetricMetadata| {
            all.entry(metadata.family.clone()).or_default().insert(metadata);
        };
        self.visit_objects(&snapshot.objects, |name, object| {
            object.metadata().map_err(in_object(name))?.into_iter().for_each(&mut add);
            Ok(())
        })?;
        for reply in snapshot.heads {
            if let Reply::Metadata(metadata) = reply? {
                add(rows::decode_metadata(metadata));
            }
        }
        let now = unix_millis();
        if self.may_have_span_series(&[], TimeRange::new(now, now))? {
            for metadata in span_metric_metadata() {
                all.entry(metadata.family.clone()).or_insert_with(|| BTreeSet::from([metadata]));
            }
        }
        Ok(all)
    }

    pub fn exemplars(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
    ) -> Result<BTreeMap<Labels, Vec<Exemplar>>, QueryError> {
        let of_spans = self.span_families(matchers, range)?;
        let range = self.rows.retention.clip(range);
        let snapshot = self.snapshot(&self.rows.head_query(SelectKind::Exemplars, matchers, range))?;
        let mut all: BTreeMap<Labels, Vec<Exemplar>> = BTreeMap::new();
        let mut charge = self.rows.budget.charge();
        self.visit_objects(&snapshot.objects, |name, object| {
            for (labels, exemplars) in object.exemplars(matchers, range).map_err(in_object(name))? {
                charge.add(exemplars.iter().map(|one| size_of::<Exemplar>() + one.labels.packed().len()).sum())?;
                all.entry(labels).or_default().extend(exemplars);
            }
            Ok(())
        })?;
        for reply in snapshot.heads {
            if let Reply::Exemplars(message) = reply? {
                let (labels, exemplars) = rows::decode_exemplars(message)?;
                all.entry(labels).or_default().extend(exemplars);
            }
        }
        all.retain(|labels, exemplars| {
            snapshot.hidden.remove_exemplars(labels, exemplars);
            !exemplars.is_empty()
        });

        self.rows.budget.hold(exemplar_bytes(&all))?;
        for exemplars in of_spans.iter().map(CounterFamily::exemplars) {
            self.rows.budget.hold(exemplar_bytes(&exemplars))?;
            all.extend(exemplars);
        }
        all.values_mut().for_each(|exemplars| exemplars.sort_by_key(|e| e.time));
        Ok(all)
    }

    fn snapshot(&self, query: &HeadQuery<'_>) -> Result<RowSnapshot, QueryError> {
        if let Some(closed) = &self.closed
            && let Some(objects) = closed.objects(&self.rows, &[query.matchers], query.range)
        {
            return self.rows.stored_snapshot(closed.catalog.clone(), objects, query.range);
        }
        self.rows.snapshot(query)
    }

    /// Asks the heads for series. Returns the hints that apply: none if rows may be hidden, because hiding needs all
    /// labels, and the newest visible sample is known only after it.
    fn series_snapshot(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        hints: &SelectHints,
    ) -> Result<(RowSnapshot, SelectHints), QueryError> {
        let ask = |hints: &SelectHints| {
            let query = self.rows.head_query(SelectKind::Rows, matchers, range);
            let max_bytes = query.max_bytes.min(self.max_head_bytes);
            self.snapshot(&HeadQuery { argument: &hints.encode(), max_bytes, ..query })
        };
        let no_hints = SelectHints::default();
        if *hints != no_hints && !self.is_known_to_hide_samples(matchers, range) {
            let mut snapshot = ask(hints)?;
            if !snapshot.hidden.may_hide_selection(matchers) {
                // Without all their labels, series could match a request by mistake.
                snapshot.hidden = Arc::default();
                return Ok((snapshot, hints.clone()));
            }
        }
        Ok((ask(&no_hints)?, no_hints))
    }

    /// Only a snapshot knows all delete requests. This saves asking the heads twice for those that are known already.
    fn is_known_to_hide_samples(&self, matchers: &[Matcher], range: TimeRange) -> bool {
        let catalog = self.rows.backends.catalog.last_fetched();
        self.rows.hidden_rows(&catalog, range, u64::MAX).is_ok_and(|hidden| hidden.may_hide_selection(matchers))
    }
}

impl SignalReader for SeriesReader {
    type Object = MetricPartReader;

    fn new(scope: TenantScope) -> SeriesReader {
        let spans = Some(SpanCounterReader::new(scope.clone()));
        let rows = TenantRows::new(scope, Signal::Metrics);
        let slices = SlicePlanner::default();
        let max_head_bytes = u64::MAX;
        SeriesReader {
            rows,
            closed: None,
            max_head_bytes,
            spans,
            slices,
            rule_samples: RuleSamples::All,
            uncounted: None,
        }
    }

    fn rows(&self) -> &TenantRows {
        &self.rows
    }

    fn is_cached(&self, name: &str) -> bool {
        self.rows.backends.object_readers.has_metrics(name, &self.rows.tenant)
    }

    fn open_object(&self, name: &str) -> Result<Option<Self::Object>, QueryError> {
        let TenantRows { backends, tenant, budget, .. } = &self.rows;
        let reader = backends.object_readers.metrics(name, tenant, budget)?;
        Ok(reader.map(|reader| reader.with_sections(|sections| budget.track_reads(sections))))
    }

    fn close_object(&self, name: &str) {
        self.rows.backends.object_readers.reweigh_metrics(name, &self.rows.tenant);
    }

    fn object_series(object: &Self::Object, matchers: &[Matcher], range: TimeRange) -> Result<Vec<Labels>, QueryError> {
        Ok(object.series(matchers, range)?)
    }

    fn add_object_values(
        name: &str,
        object: &Self::Object,
        matchers: &[Matcher],
        range: TimeRange,
        values: &mut LabelValues<'_>,
    ) -> Result<(), QueryError> {
        let found = object.matching_label_values(values.label, matchers, range);
        found.map_err(in_object(name))?.try_for_each(|value| values.add_value(&value))
    }

    fn visit_visible_series(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        visit: &mut dyn FnMut(&Labels),
    ) -> Result<(), QueryError> {
        let mut rest = range;
        loop {
            let end = find_slice_end(self.prepare_slices(matchers, rest)?.as_slice(), rest)?;
            for series in self.stored_samples(matchers, TimeRange::new(rest.min, end))? {
                visit(&series?.labels());
            }
            if end == rest.max {
                return Ok(());
            }
            rest.min = end + 1;
        }
    }

    fn computed_series(&self, matchers: &[Matcher], range: TimeRange) -> Result<Vec<Labels>, QueryError> {
        let families = self.listed_span_families(matchers, range)?;
        self.rows.budget.hold(families.iter().map(CounterFamily::label_set_bytes).sum())?;
        Ok(families.iter().flat_map(CounterFamily::label_sets).collect())
    }

    fn add_computed_values(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        values: &mut LabelValues<'_>,
    ) -> Result<(), QueryError> {
        let families = self.listed_span_families(matchers, range)?;
        families
            .iter()
            .flat_map(CounterFamily::distinct_labels)
            .try_for_each(|(name, value)| values.add_label(name, value))
    }
}

fn exemplar_bytes(all: &BTreeMap<Labels, Vec<Exemplar>>) -> usize {
    let exemplars = all.values().flatten().map(|exemplar| size_of_val(exemplar) + exemplar.labels.packed().len());
    all.keys().map(|labels| labels.packed().len()).chain(exemplars).sum()
}
