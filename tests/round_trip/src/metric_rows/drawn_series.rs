//! Draws the series of a tenant. Each scrape is a row of [`CorrelatedColumns`], and the series are its columns.

use super::histograms::draw_histograms;
use super::request::METRIC_KINDS;
use super::rows::{DrawnExemplar, DrawnValue, ExpectedSeries, MetricRows, SampleRow};
use crate::choices::RandomChoices;
use crate::columns::CorrelatedColumns;
use model::labels::METRIC_NAME;
use model::rows::STALE_NAN_BITS;
use model::{Labels, MetricMetadata};
use std::ops::Range;

/// The stale marker, what arithmetic makes of it, and other payloads.
const NAN_BITS: [u64; 6] =
    [STALE_NAN_BITS, STALE_NAN_BITS, STALE_NAN_BITS | 1 << 51, 0x7ff8_0000_0000_0001, 0xfff8 << 48, u64::MAX];
const BUCKET_BOUNDS: [&str; 10] = ["", "-1", "0.5", "1", "1.0", "10", "1e3", "+Inf", "NaN", "many"];

/// Returns the rows of consecutive flushes. They may have other values for the same times.
pub fn draw_flushes(choices: &mut RandomChoices) -> Vec<MetricRows> {
    // Rare large cases fill several pages with the default settings, and need two bytes for the number of a label value.
    let (scrapes, metrics) = match choices.below(60) {
        0 => (1500, 5),
        1 => (3, 150),
        _ => (choices.pick(&[1, 2, 3, 5, 17, 60, 60, 130]), 1 + choices.below(6)),
    };
    let columns = CorrelatedColumns::new(scrapes, choices);
    let times = draw_scrape_times(&columns, choices);
    let mut source = SeriesDrawer { columns, times, last_values: vec![0.0; scrapes] };
    let mut all = Vec::new();
    for (number, pod) in CorrelatedColumns::new(metrics, choices).draw_texts(choices).iter().enumerate() {
        let labels = draw_labels(number, pod, choices);
        all.extend(source.draw_metric(&labels, choices));
    }

    let flushes = 1 + choices.below(3);
    let overlap = choices.pick(&[0, 0, 1, scrapes]);
    let scrapes_of =
        |flush: usize| (scrapes * flush / flushes).saturating_sub(overlap)..scrapes * (flush + 1) / flushes;
    (0..flushes).map(|flush| draw_flush(&all, scrapes_of(flush), overlap > 0 && flush == 1, choices)).collect()
}

/// A time and a sample for each scrape that has one.
type DrawnScrapes = (Labels, Vec<Option<(i64, SampleRow)>>);

fn draw_flush(
    all: &[DrawnScrapes],
    scrapes: Range<usize>,
    has_other_values: bool,
    choices: &mut RandomChoices,
) -> MetricRows {
    let mut rows = MetricRows::default();
    let mut of_series = choices.fork();
    for (labels, samples) in all {
        let mut series = ExpectedSeries::default();
        if !of_series.one_in(12) {
            series.samples = samples[scrapes.clone()].iter().flatten().cloned().collect();
        }
        if has_other_values && let Some(mut first) = series.samples.first_entry() {
            *first.get_mut() = SampleRow { start: 7, value: DrawnValue::Float(of_series.bits()) };
        }
        if of_series.one_in(5) {
            series.exemplars = draw_exemplars(&samples[scrapes.clone()], &mut of_series);
        }
        if !series.is_empty() {
            rows.series.insert(labels.clone(), series);
        }
    }

    for labels in rows.series.keys() {
        let family = labels.metric_name().to_owned();
        if of_series.one_in(4) && rows.metadata.iter().all(|known| known.family != family) {
            let kind = of_series.pick(&METRIC_KINDS[1..]).to_owned();
            let help = of_series.pick(&["", "Requests.", "Größe\nin \"bytes\""]).to_owned();
            let unit = of_series.pick(&["", "seconds"]).to_owned();
            rows.metadata.insert(MetricMetadata { family, kind, help, unit });
        }
    }
    rows
}

/// Returns fewer than a head keeps by default.
fn draw_exemplars(samples: &[Option<(i64, SampleRow)>], choices: &mut RandomChoices) -> Vec<DrawnExemplar> {
    let mut exemplars = Vec::new();
    for (time, sample) in samples.iter().flatten().step_by(1 + choices.below(9)).take(1 + choices.below(9)) {
        let bits = if let DrawnValue::Float(bits) = sample.value { bits } else { choices.bits() };
        let trace = if choices.one_in(9) { String::new() } else { format!("{:032x}", choices.bits()) };
        exemplars.push(DrawnExemplar { time: *time, bits, labels: Labels::from_pairs([("trace_id", trace)]) });
    }
    exemplars
}

fn draw_labels(number: usize, pod: &str, choices: &mut RandomChoices) -> Labels {
    let name = choices.pick(&["a", "a", "a_total", "b", "größe"]);
    let mut pairs = vec![(METRIC_NAME, name.to_owned()), ("job", "api".to_owned())];
    pairs.push(("pod", format!("{pod}-{number}")));
    if choices.one_in(6) {
        pairs.push((choices.pick(&["rare", "A", "zone"]), pod.to_owned()));
    }
    if choices.one_in(4) {
        // Long shared prefixes, which end within a character.
        pairs.push((
            "query",
            "ä".repeat(choices.pick(&[126, 128, 129, 300])) + choices.pick(&["", "ä", "ö", "ö€", "ö₭"]),
        ));
    }
    Labels::from_pairs(pairs)
}

/// Returns ascending Unix milliseconds without repeats.
fn draw_scrape_times(columns: &CorrelatedColumns, choices: &mut RandomChoices) -> Vec<i64> {
    let unit: i64 = choices.pick(&[1_000_000, 1_000_000, 1]);
    let mut times: Vec<i64> = Vec::from_iter((0i64..).zip(&columns.times).map(|(row, time)| time / unit + row));
    let last = times.len() - 1;
    let shift = match choices.below(12) {
        0 => times[last / 2].wrapping_neg(),
        1 => i64::MIN.wrapping_sub(times[0]),
        2 => i64::MAX - times[last],
        _ => 0,
    };
    for time in &mut times {
        *time = time.wrapping_add(shift);
    }
    if choices.one_in(12) {
        times[0] = i64::MIN;
    }
    if choices.one_in(12) {
        times[last] = i64::MAX;
    }
    times
}

struct SeriesDrawer {
    columns: CorrelatedColumns,
    times: Vec<i64>,
    last_values: Vec<f64>,
}

impl SeriesDrawer {
    /// Returns one series, or the buckets of a classic histogram.
    fn draw_metric(&mut self, labels: &Labels, choices: &mut RandomChoices) -> Vec<DrawnScrapes> {
        let bounds = if choices.one_in(3) { &BUCKET_BOUNDS[choices.below(9)..] } else { &[""] };
        let mut times = self.draw_times(choices);
        let starts = self.draw_starts(choices);
        let mut all = Vec::new();
        for (position, bound) in bounds.iter().enumerate() {
            if choices.one_in(10) {
                times = self.draw_times(choices);
            }
            let is_bucket = position > 0 && !choices.one_in(8);
            let values = self.draw_values(is_bucket, choices);
            let mut samples = Vec::new();
            for ((time, start), value) in times.iter().zip(&starts).zip(values) {
                samples.push(time.map(|time| (time, SampleRow { start: *start, value })));
            }
            let labels = if bound.is_empty() { labels.clone() } else { labels.with("le", bound) };
            all.push((labels, samples));
        }
        all
    }

    /// Returns the shared times, or nearly those.
    fn draw_times(&self, choices: &mut RandomChoices) -> Vec<Option<i64>> {
        let mut times = Vec::from_iter(self.times.iter().copied().map(Some));
        let row = choices.below(times.len());
        match choices.below(12) {
            0 => times[row] = None,
            1 => times[..row].fill(None),
            2 => times[row..].fill(None),
            3 => times = self.times.iter().map(|time| time.checked_add(1 + row as i64)).collect(),
            4 => times[row] = self.times[row].checked_add(1).filter(|time| !self.times.contains(time)),
            _ => {}
        }
        times
    }

    fn draw_starts(&mut self, choices: &mut RandomChoices) -> Vec<i64> {
        let times = &self.times;
        let restart = choices.below(times.len());
        let rows = 0..times.len();
        match choices.below(12) {
            0 => vec![times[0].wrapping_sub(1000); times.len()],
            1 => rows.map(|row| if row < restart { times[0] } else { times[restart] }).collect(),
            2 => rows.map(|row| if row < restart { 0 } else { times[restart] }).collect(),
            3 => rows.map(|row| if row < restart { times[0] } else { 0 }).collect(),
            4 => rows.map(|row| times[row.saturating_sub(1)]).collect(),
            5 => self.columns.draw_numbers(choices),
            _ => vec![0; times.len()],
        }
    }

    fn draw_values(&mut self, is_bucket: bool, choices: &mut RandomChoices) -> Vec<DrawnValue> {
        let mut floats = if is_bucket { self.draw_next_bucket(choices) } else { self.draw_floats(choices) };
        self.last_values.clone_from(&floats);
        let rows = floats.len();
        let row = choices.below(rows);
        let nan_rows = match choices.below(20) {
            0 | 1 => row..row + 1,
            2 => rows - 1..rows,
            3 => 0..row,
            4 => row..rows,
            _ => 0..0,
        };
        let nans = [choices.pick(&NAN_BITS), choices.pick(&NAN_BITS)];
        for at in nan_rows.clone() {
            floats[at] = f64::from_bits(nans[usize::from(at > nan_rows.start)]);
        }

        let mut values = Vec::from_iter(floats.iter().map(|value| DrawnValue::Float(value.to_bits())));
        if choices.one_in(if is_bucket { 30 } else { 5 }) {
            // A series can change between floats and histograms.
            let histogram_rows = choices.pick(&[0..rows, 0..rows, 0..row, row..rows]);
            let histograms = draw_histograms(&floats[histogram_rows.clone()], choices);
            for (at, histogram) in histogram_rows.zip(histograms).take(150) {
                values[at] = DrawnValue::Histogram(histogram);
            }
        }
        values
    }

    fn draw_floats(&mut self, choices: &mut RandomChoices) -> Vec<f64> {
        let mut floats = self.columns.draw_floats(choices);
        match choices.below(8) {
            0 => floats.clone_from(&self.last_values),
            1 => floats = floats.iter().zip(&self.last_values).map(|(own, last)| own + last).collect(),
            2 => floats = vec![floats[0]; floats.len()],
            3 => floats = draw_counter(floats.len(), choices),
            _ => {}
        }
        floats
    }

    /// A bucket counts the observations of the one before, and some of its own.
    fn draw_next_bucket(&self, choices: &mut RandomChoices) -> Vec<f64> {
        let own = draw_counter(self.times.len(), choices);
        self.last_values.iter().zip(own).map(|(last, own)| last + own).collect()
    }
}

fn draw_counter(rows: usize, choices: &mut RandomChoices) -> Vec<f64> {
    let max_step = choices.pick(&[1, 2, 2, 1000]);
    let divisor = choices.pick(&[1.0, 1.0, 1.0, 1.0, 100.0]);
    let reset = choices.below(4 * rows);
    let mut of_rows = choices.fork();
    let mut count = 0;
    let mut counter = Vec::with_capacity(rows);
    for row in 0..rows {
        count = if row == reset { 0 } else { count + of_rows.below(max_step) };
        counter.push(count as f64 / divisor);
    }
    counter
}
