//! Generates metrics of a Kubernetes cluster: those of cAdvisor for each node and of Traefik for each instance, in
//! remote write.
//!
//! A lane is a scrape target, and a body is one scrape of it: every series has one sample, all with the same time.
//! Values are a pure function of the seed, tenant, series and scrape, so each can be checked when it is read back.

mod series;
mod target;

use crate::corpus::{BodyId, PushBody};
use crate::draft::{BodyDraft, fill_varint, put_label};
use crate::template::CompressedTemplate;
use model::lock;
use sample_data::hashing::hash_parts;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
pub use target::{CPU_COUNTERS, ScrapeTarget, SeriesLabels, TargetSeries};

/// The approximate number of series of a target.
const SERIES_PER_TARGET: u32 = 1000;

/// The number of templates to cache for each target. Tenants may be at different scrapes.
const MAX_CACHED_TEMPLATES: usize = 4;

/// Generates metric bodies.
pub struct MetricGenerator {
    seed: u64,
    churn: f64,
    rw2: bool,
    targets: Vec<ScrapeTarget>,
    templates: Vec<Mutex<Vec<Arc<ScrapeTemplate>>>>,
}

/// The compressed scrape of a target with a certain set of pods.
struct ScrapeTemplate {
    generations: Vec<u32>,
    template: CompressedTemplate,
}

impl MetricGenerator {
    /// `churn` is the fraction of pods that are replaced at each scrape.
    pub fn new(seed: u64, series: u32, churn: f64, rw2: bool) -> MetricGenerator {
        MetricGenerator::with_targets(seed, series, series.div_ceil(SERIES_PER_TARGET), churn, rw2)
    }

    /// Like `new`, with the series distributed over `count` targets.
    pub fn with_targets(seed: u64, series: u32, count: u32, churn: f64, rw2: bool) -> MetricGenerator {
        let size = |lane: u32| series / count + u32::from(lane < series % count);
        let targets: Vec<ScrapeTarget> = (0..count).map(|lane| ScrapeTarget::new(seed, lane, size(lane))).collect();
        let templates = targets.iter().map(|_| Mutex::default()).collect();
        MetricGenerator { seed, churn, rw2, targets, templates }
    }

    pub fn lanes(&self) -> u32 {
        self.targets.len() as u32
    }

    pub fn series(&self, lane: u32) -> u32 {
        self.targets[lane as usize].series.len() as u32
    }

    pub fn rw2(&self) -> bool {
        self.rw2
    }

    /// The selector for all series of a lane.
    pub fn selector(&self, lane: u32) -> String {
        let target = &self.targets[lane as usize];
        format!("{{instance=\"{}\", job=\"{}\"}}", target.instance, target.job)
    }

    /// Returns a base time in Unix milliseconds: now, or at least 2 ms after `last`.
    pub fn next_base_time(&self, now: i64, last: Option<i64>) -> i64 {
        (now / 1_000_000).max(last.map_or(i64::MIN, |last| last + 2))
    }

    pub fn body(&self, place: BodyId, base: i64) -> PushBody {
        let target = &self.targets[place.lane as usize];
        let compressed = self.scrape_template(place, target);
        let payload = compressed.template.fill(|hole, slot| {
            let value = self.value(place, &target.series[hole.row as usize]);
            fill_sample(slot, value, base);
        });
        PushBody { rows: target.series.len() as u32, raw_len: compressed.template.raw_len, payload }
    }

    /// Builds a template with several scrapes of a target, where the samples of each series are adjacent. It is filled
    /// by [`MetricGenerator::history_body`].
    pub fn history_template(&self, lane: u32, scrapes: u32) -> CompressedTemplate {
        let target = &self.targets[lane as usize];
        let mut labels_of = target.labeler(self.seed);
        let labelled = target.series.iter().map(|series| (series, labels_of(series, 0)));
        CompressedTemplate::new(&draft_v1(labelled, scrapes as usize))
    }

    /// Builds a body with consecutive scrapes of a lane, beginning with number `first` at time `base`, at intervals of
    /// `step` milliseconds.
    pub fn history_body(
        &self,
        template: &CompressedTemplate,
        lane: u32,
        scrapes: u32,
        first: u32,
        base: i64,
        step: i64,
    ) -> PushBody {
        let target = &self.targets[lane as usize];
        let payload = template.fill(|hole, slot| {
            let series = hole.row / scrapes;
            let at = hole.row % scrapes;
            let place = BodyId { tenant: 0, lane, number: first + at };
            let value = self.value(place, &target.series[series as usize]);
            fill_sample(slot, value, base + step * i64::from(at));
        });
        PushBody { rows: target.series.len() as u32 * scrapes, raw_len: template.raw_len, payload }
    }

    /// Returns all label sets of a lane in the scrapes `from..=to`, formatted by [`canonical_labels`], each with the
    /// index of its series and the generation of its pod.
    pub fn label_sets(&self, lane: u32, from: u32, to: u32) -> HashMap<String, (u32, u32)> {
        let target = &self.targets[lane as usize];
        let mut labels_of = target.labeler(self.seed);
        let mut known = HashMap::new();
        for (number, series) in target.series.iter().enumerate() {
            for generation in self.generation(series, from)..=self.generation(series, to) {
                let labels = labels_of(series, generation);
                let text = canonical_labels(labels.iter().map(|(name, value)| (*name, value.as_str())));
                known.insert(text, (number as u32, generation));
            }
        }
        known
    }

    /// Returns the value of a series at a scrape. `None` if its pod had a different generation then.
    pub fn expected_value(&self, place: BodyId, series: u32, generation: u32) -> Option<f64> {
        let series = self.targets[place.lane as usize].series.get(series as usize)?;
        (self.generation(series, place.number) == generation).then(|| self.value(place, series))
    }

    fn value(&self, place: BodyId, series: &TargetSeries) -> f64 {
        let key = hash_parts(&[self.seed, place.tenant.into(), series.key]);
        series.value(key, self.age(series, place.number))
    }

    /// The number of times that the pod of a series was replaced before this scrape. Pods are replaced at different
    /// scrapes.
    fn generation(&self, series: &TargetSeries, number: u32) -> u32 {
        series.pod.map_or(0, |pod| (f64::from(number) * self.churn + pod.phase) as u32)
    }

    /// The number of scrapes since the pod started.
    fn age(&self, series: &TargetSeries, number: u32) -> u64 {
        let Some(pod) = series.pod.filter(|_| self.churn > 0.0) else { return number.into() };
        let since = f64::from(number) * self.churn + pod.phase;
        (since.fract() / self.churn) as u64
    }

    fn scrape_template(&self, place: BodyId, target: &ScrapeTarget) -> Arc<ScrapeTemplate> {
        let generations: Vec<u32> =
            target.first_of_pod.iter().map(|at| self.generation(&target.series[*at], place.number)).collect();
        let kept = &self.templates[place.lane as usize];
        let find = |kept: &[Arc<ScrapeTemplate>]| kept.iter().find(|known| known.generations == generations).cloned();
        if let Some(known) = find(&lock(kept)) {
            return known;
        }
        let draft = self.draft(place, target);
        let made = Arc::new(ScrapeTemplate { generations, template: CompressedTemplate::new(&draft) });
        let mut kept = lock(kept);
        if kept.len() == MAX_CACHED_TEMPLATES {
            kept.remove(0);
        }
        kept.push(Arc::clone(&made));
        made
    }

    fn draft(&self, place: BodyId, target: &ScrapeTarget) -> BodyDraft {
        let mut labels_of = target.labeler(self.seed);
        let labelled =
            target.series.iter().map(|series| (series, labels_of(series, self.generation(series, place.number))));
        if self.rw2 { draft_v2(labelled) } else { draft_v1(labelled, 1) }
    }
}

/// Formats labels, which must be sorted by name, as a unique text.
pub fn canonical_labels<'a>(sorted: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut text = String::with_capacity(256);
    for (name, value) in sorted {
        text.extend([name, "\u{1}", value, "\u{2}"]);
    }
    text
}

/// Encodes `WriteRequest{timeseries=1{labels=1{name=1, value=2}, samples=2{value=1 double, timestamp=2}}}` with
/// `samples` samples of each series.
fn draft_v1<'a>(labelled: impl Iterator<Item = (&'a TargetSeries, SeriesLabels)>, samples: usize) -> BodyDraft {
    let mut body = BodyDraft::default();
    for (row, (_, labels)) in labelled.enumerate() {
        let mut message = BodyDraft::default();
        for (name, value) in &labels {
            put_label(&mut message.bytes, name, value);
        }
        for at in 0..samples {
            message.add_message_field(2, &draft_sample(row * samples + at));
        }
        body.add_message_field(1, &message);
    }
    body
}

/// Encodes `Request{symbols=4, timeseries=5{labels_refs=1 packed, samples=2{value=1, timestamp=2}, metadata=5{type=1,
/// help_ref=3}}}`. The symbols come first, and the first symbol is empty.
fn draft_v2<'a>(labelled: impl Iterator<Item = (&'a TargetSeries, SeriesLabels)>) -> BodyDraft {
    let mut symbols: Vec<String> = vec![String::new()];
    let mut numbers: HashMap<String, u64> = HashMap::new();
    let mut number = |text: &str| {
        *numbers.entry(text.to_owned()).or_insert_with(|| {
            symbols.push(text.to_owned());
            symbols.len() as u64 - 1
        })
    };
    let mut series_part = BodyDraft::default();
    for (row, (series, labels)) in labelled.enumerate() {
        let mut refs = BodyDraft::default();
        for (name, value) in &labels {
            refs.add_varint(number(name));
            refs.add_varint(number(value));
        }
        let mut metadata = BodyDraft::default();
        metadata.add_number_field(1, series.kind.type_number());
        metadata.add_number_field(3, number(series.help()));
        let mut message = BodyDraft::default();
        message.add_message_field(1, &refs);
        message.add_message_field(2, &draft_sample(row));
        message.add_message_field(5, &metadata);
        series_part.add_message_field(5, &message);
    }
    let mut body = BodyDraft::default();
    for symbol in &symbols {
        body.add_string_field(4, symbol);
    }
    body.append(&series_part);
    body
}

/// Encodes a sample whose value and time are one placeholder, which includes the tag between them.
fn draft_sample(row: usize) -> BodyDraft {
    let mut sample = BodyDraft::default();
    sample.add_bytes(&[1 << 3 | 1]);
    sample.add_placeholder(row as u32, 0, 8 + 1 + 6);
    sample
}

fn fill_sample(slot: &mut [u8], value: f64, time: i64) {
    slot[..8].copy_from_slice(&value.to_le_bytes());
    slot[8] = 2 << 3;
    fill_varint(time as u64, &mut slot[9..]);
}

#[cfg(test)]
mod tests;
