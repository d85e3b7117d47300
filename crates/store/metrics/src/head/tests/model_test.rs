//! Runs random operations on a head and compares it with a model made of maps.

use super::bodies::{SentSeries, SentValue, encode_body};
use super::{header, up_labels};
use crate::{
    AdmissionLimits, FrozenMetrics, MetricHead, MetricHeadView, MetricPartReader, MetricStoreSettings, SeriesProjection,
};
use model::{Histogram, Labels, SeriesSamples, TenantId, TimeRange};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;
use wire::batch::BodyFormat;

/// Start timestamp and value, by time and series. Times come first because they compare faster.
type ModelRows = BTreeMap<(i64, Labels), (i64, ModelValue)>;

#[derive(Debug, Clone, PartialEq)]
enum ModelValue {
    Float(u64),
    Histogram(Histogram),
}

#[derive(Debug, Clone)]
enum HeadStep {
    /// Samples of a few series: series, time, start, value.
    Apply(bool, Vec<(u8, i64, i64, u8)>),
    Cut,
    Drop,
    TakeView,
    Sweep,
    Read(i64, i64),
}

fn any_step() -> impl Strategy<Value = HeadStep> {
    let sample = (0u8..6, prop_oneof![3 => 0i64..40, 1 => 0i64..4000], 0i64..3, 0u8..12);
    prop_oneof![
        8 => (any::<bool>(), prop::collection::vec(sample, 1..30)).prop_map(|(two, all)| HeadStep::Apply(two, all)),
        2 => Just(HeadStep::Cut),
        1 => Just(HeadStep::Drop),
        1 => Just(HeadStep::TakeView),
        1 => Just(HeadStep::Sweep),
        2 => (0i64..60, 0i64..4000).prop_map(|(min, len)| HeadStep::Read(min, min + len)),
    ]
}

fn value(code: u8) -> SentValue {
    match code {
        0 => SentValue::Float(f64::from_bits(model::rows::STALE_NAN_BITS)),
        1 => SentValue::Float(-0.0),
        2 => SentValue::Float(0.1 + 0.2),
        3 => SentValue::Histogram(Histogram { count: 3.0, sum: 1.5, zero_count: 3.0, ..Histogram::default() }),
        n => SentValue::Float(f64::from(n) * 100.0),
    }
}

#[derive(Default)]
struct HeadModel {
    /// Oldest first. The last one is active.
    generations: Vec<ModelRows>,
    frozen: Vec<(u64, FrozenMetrics)>,
    /// Views, and the rows that each must still have.
    views: Vec<(MetricHeadView, ModelRows)>,
}

impl HeadModel {
    /// All rows. If two generations have the same time, the older one wins.
    fn all(&self) -> ModelRows {
        let mut all = ModelRows::new();
        for generation in &self.generations {
            for (key, row) in generation {
                all.entry(key.clone()).or_insert_with(|| row.clone());
            }
        }
        all
    }
}

fn rows(all: impl Iterator<Item = SeriesSamples>) -> ModelRows {
    let mut rows = ModelRows::new();
    for series in all {
        let labels = series.labels();
        assert!(series.times.windows(2).all(|pair| pair[0] < pair[1]));
        for (at, (time, value)) in series.times.iter().zip(&series.values).enumerate() {
            let start = series.starts.get(at).copied().unwrap_or(0);
            assert!(rows.insert((*time, labels.clone()), (start, ModelValue::Float(value.to_bits()))).is_none());
        }
        for h in &series.histograms {
            assert!(
                rows.insert((h.time, labels.clone()), (h.start, ModelValue::Histogram((*h.value).clone()))).is_none()
            );
        }
    }
    rows
}

fn within(rows: &ModelRows, range: TimeRange) -> ModelRows {
    rows.iter().filter(|((time, _), _)| range.contains(*time)).map(|(key, row)| (key.clone(), row.clone())).collect()
}

fn run(steps: &[HeadStep]) {
    let head = MetricHead::new(MetricStoreSettings { page_samples: 20, ..MetricStoreSettings::default() });
    let tenant = TenantId::anonymous();
    let mut model = HeadModel { generations: vec![ModelRows::new()], ..HeadModel::default() };
    let mut index = 0;
    for step in steps {
        match step {
            HeadStep::Apply(is_v2, samples) => {
                index += 1;
                let format = if *is_v2 { BodyFormat::PromV2 } else { BodyFormat::PromV1 };
                let mut all: Vec<SentSeries> = Vec::new();
                for (series, time, start, code) in samples {
                    let labels = up_labels(&series.to_string());
                    let mut sent = SentSeries::new(&labels);
                    sent.samples.push((*time, *start, value(*code)));
                    all.push(sent);
                    let kept = match value(*code) {
                        SentValue::Float(value) => ModelValue::Float(value.to_bits()),
                        SentValue::Histogram(histogram) => ModelValue::Histogram(histogram),
                    };
                    let start = if *is_v2 { *start } else { 0 };
                    let active = model.generations.last_mut().expect("one is active");
                    active.entry((*time, labels)).or_insert((start, kept));
                }
                let body = encode_body(format, &all, &[]);
                let header = header(&tenant, format, &body);
                // Alternate between a leader, which has checked the batch, and a replay of the log.
                let is_checked = index % 2 == 0;
                let admission = head.admit(&tenant, format, &body, &AdmissionLimits::default()).expect("admits");
                let samples = admission.samples.filter(|_| is_checked);
                if samples.and_then(|samples| head.apply_samples(&header, &samples)).is_none() {
                    head.apply(index, &header, &body).expect("applies");
                }
            }
            HeadStep::Cut => {
                let frozen = head.freeze(index);
                let parts: Vec<_> = frozen.encode().collect::<Result<_, _>>().expect("encodes");
                let want = model.generations.last().expect("one is active");
                let mut got = ModelRows::new();
                for part in parts {
                    assert_eq!(part.rows, want.len() as u64);
                    let reader = MetricPartReader::open(Arc::new(block::MemorySections(part.sections))).expect("opens");
                    reader.verify().expect("is whole");
                    let all = reader.select(&[], TimeRange::ALL).expect("selects");
                    got.extend(rows(all.map(|series| series.expect("decodes"))));
                    let range = TimeRange::new(5, 25);
                    let some = reader.select(&[model::Matcher::equal("job", "3")], range).expect("selects");
                    let some = rows(some.map(|series| series.expect("decodes")));
                    let mut wanted = within(want, range);
                    wanted.retain(|(_, labels), _| labels.value("job") == "3");
                    assert_eq!(some, wanted);
                }
                assert_eq!(&got, want);
                model.frozen.push((index, frozen));
                model.generations.push(ModelRows::new());
            }
            HeadStep::Drop => {
                if !model.frozen.is_empty() {
                    let (through, _) = model.frozen.remove(0);
                    head.drop_frozen(through);
                    model.generations.remove(0);
                    while model.frozen.first().is_some_and(|(other, _)| *other <= through) {
                        model.frozen.remove(0);
                        model.generations.remove(0);
                    }
                }
            }
            HeadStep::TakeView => model.views.push((head.view(), model.all())),
            HeadStep::Sweep => _ = head.remove_idle_series(i64::MAX),
            HeadStep::Read(min, max) => {
                let range = TimeRange::new(*min, *max);
                let got = rows(head.view().select(&tenant, &[], range));
                let want = within(&model.all(), range);
                assert_eq!(got, want);
                let projection = SeriesProjection { newest_only: true, ..SeriesProjection::default() };
                let newest: BTreeMap<_, _> = want.iter().map(|row| (&row.0.1, row)).collect();
                let newest: ModelRows = newest.into_values().map(|(key, row)| (key.clone(), row.clone())).collect();
                assert_eq!(rows(head.view().select_projected(&tenant, &[], range, &projection)), newest);
                let mut jobs = head.view().label_values(&tenant, "job", &[], range);
                jobs.sort();
                let mut series = head.view().series(&tenant, &[], range);
                series.sort();
                assert_eq!(jobs, series.iter().map(|labels| labels.value("job")).collect::<Vec<_>>());
            }
        }
        for (view, want) in &model.views {
            let got = rows(view.select(&tenant, &[], TimeRange::ALL));
            assert!(want.iter().all(|(key, row)| got.get(key) == Some(row)), "a view lost or changed rows");
        }
    }
    assert_eq!(rows(head.view().select(&tenant, &[], TimeRange::ALL)), model.all());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]
    #[test]
    fn a_head_behaves_like_the_model(steps in prop::collection::vec(any_step(), 1..40)) {
        run(&steps);
    }
}
