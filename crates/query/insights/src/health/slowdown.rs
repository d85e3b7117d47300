//! A route whose typical request takes much longer than it used to.

use super::activity::MINUTE_SECONDS;
use super::episode::{MinuteShare, length_of_excess, without_blip};
use super::measured::{DurationSample, MeasuredApplication};
use super::request_groups::group_requests;
use super::{DETAIL_SECONDS, HealthFinding, SummarizedStream, TroubleKind};
use crate::statistics::{duration_bounds, g_squared};
use crate::steps::DAY_SECONDS;
use crate::summary::CountSeries;
use std::collections::BTreeMap;

/// The present is the last three minutes with requests, or the last five requests, within half an hour.
const PRESENT_SECONDS: i64 = 180;
const MAX_PRESENT_SECONDS: i64 = 1800;
const MIN_PRESENT_REQUESTS: f64 = 5.0;
/// Nobody notices a faster request.
const MIN_SLOW_SECONDS: f32 = 0.1;
/// Between the bounds of the two medians, so about three between the medians themselves.
const MIN_FACTOR: f32 = 1.9;
/// Caches are cold for a shorter time after a deploy.
const MIN_LASTING_SECONDS: i64 = 300;
const COLD_MINUTES: usize = 3;
/// A route that had more slow requests before has a long tail.
const MAX_TAIL_FRACTION: f64 = 0.2;
/// Slow requests come in groups, so chance exceeds this more often than its G² says.
const CONVINCING_SCORE: f64 = 30.0;
/// The chart of a slowdown has up to this many points, and begins at least this long before it.
const CHART_POINTS: i64 = 60;
const CHART_LEAD_SECONDS: i64 = 1800;

struct RouteSlowdown {
    since: i64,
    seconds: f32,
    usual_seconds: f32,
    score: f64,
    latency: Vec<(i64, f32)>,
}

/// Returns the clearest slowdown.
pub fn find_slowdown(
    streams: &[SummarizedStream<'_>],
    measured: Option<&MeasuredApplication>,
    now: i64,
) -> Option<HealthFinding> {
    let mut suspects = group_requests(streams, now - MAX_PRESENT_SECONDS, |_| true);
    suspects.retain(|_, series| may_be_slow(&series.successful, now));
    // Only these few routes are worth a look at their history.
    let history = if suspects.is_empty() { &[] } else { streams };
    let mut logged =
        Vec::from_iter(group_requests(history, now - DETAIL_SECONDS, |group| suspects.contains_key(group)));
    logged.sort_by_key(|(group, _)| *group);

    // Of equal scores the last wins, which is then that of the most specific group.
    let logged = logged.into_iter().rev();
    let logged = logged.map(|(group, series)| {
        (group.route_name().unwrap_or_default(), group.to_string(), samples_of(&series.successful))
    });
    let measured = measured.into_iter().flat_map(|measured| &measured.durations);
    let measured = measured.map(|(route, samples)| (route.as_str(), route.clone(), samples.clone()));
    let slow = logged.chain(measured).filter_map(|(route, name, samples)| Some((route, name, judge(samples, now)?)));
    let (route, name, slowdown) = slow.max_by(|a, b| a.2.score.total_cmp(&b.2.score))?;

    let subject = if name.is_empty() { "a request" } else { &name };
    let [seconds, usual] = [slowdown.seconds, slowdown.usual_seconds].map(format_seconds);
    let text = format!("{subject} takes about {seconds} instead of {usual}");
    let route = Some(route.to_owned()).filter(|route| !route.is_empty());
    Some(HealthFinding {
        route,
        latency: slowdown.latency,
        ..HealthFinding::new(TroubleKind::Slowdown, slowdown.since, text)
    })
}

/// Whether half of the requests since some recent minute are slow.
fn may_be_slow(series: &[&CountSeries], now: i64) -> bool {
    let mut excess_by_minute: BTreeMap<i64, i64> = BTreeMap::new();
    let durations = series.iter().flat_map(|series| &series.durations);
    for duration in durations.filter(|duration| (now - MAX_PRESENT_SECONDS..=now).contains(&duration.time.into())) {
        let sign = if duration_bounds(duration.bucket).0 >= MIN_SLOW_SECONDS { 1 } else { -1 };
        *excess_by_minute.entry(i64::from(duration.time) / MINUTE_SECONDS).or_default() +=
            sign * i64::from(duration.count);
    }
    let mut excess = 0;
    excess_by_minute.into_values().rev().any(|of_minute| {
        excess += of_minute;
        excess >= 0
    })
}

fn samples_of(series: &[&CountSeries]) -> Vec<DurationSample> {
    let samples = series.iter().flat_map(|series| &series.durations).map(|duration| {
        let (low_seconds, high_seconds) = duration_bounds(duration.bucket);
        DurationSample { time: duration.time.into(), low_seconds, high_seconds, count: duration.count.into() }
    });
    samples.collect()
}

fn judge(mut samples: Vec<DurationSample>, now: i64) -> Option<RouteSlowdown> {
    samples.retain(|sample| (now - DETAIL_SECONDS..=now).contains(&sample.time) && sample.count > 0.0);
    samples.iter_mut().for_each(|sample| sample.time -= sample.time.rem_euclid(MINUTE_SECONDS));
    samples.sort_unstable_by_key(|sample| sample.time);
    let present = median(present_samples(&samples, now)?).filter(|median| median.low_seconds >= MIN_SLOW_SECONDS)?;
    let slow_share = |samples: &[DurationSample]| share_above(samples, present.low_seconds / 1.5);
    let minutes: Vec<&[DurationSample]> = samples.chunk_by(|a, b| a.time == b.time).collect();
    let excess = minutes.iter().rev().map(|minute| slow_share(minute)).map(|share| share.bad - share.good());
    let since = minutes[minutes.len() - length_of_excess(excess)?][0].time;
    let (before, during) = samples.split_at(samples.partition_point(|sample| sample.time < since));
    let usual = median(before)?;
    let shares: Vec<MinuteShare> = during.chunk_by(|a, b| a.time == b.time).map(slow_share).collect();
    let slow = MinuteShare::sum(&without_blip(&shares, COLD_MINUTES));
    let tail = slow_share(before);
    let score =
        g_squared(slow.bad, tail.bad, slow.all / tail.all) + g_squared(slow.good(), tail.good(), slow.all / tail.all);
    // Such as during the nightly backup.
    let yesterday = since - DAY_SECONDS..=now - DAY_SECONDS;
    let same_time: Vec<_> = before.iter().filter(|sample| yesterday.contains(&sample.time)).copied().collect();
    let is_slow = present.low_seconds >= MIN_FACTOR * usual.high_seconds
        && during.last()?.time - since >= MIN_LASTING_SECONDS
        && slow.fraction() > 0.5
        && tail.fraction() <= MAX_TAIL_FRACTION
        && score >= CONVINCING_SCORE
        && slow_share(&same_time).fraction() < 0.5;
    is_slow.then(|| RouteSlowdown {
        since,
        seconds: midpoint(present),
        usual_seconds: midpoint(usual),
        score,
        latency: chart(&samples, since, now),
    })
}

/// Returns the median of each step that has requests. `samples` are sorted by time.
fn chart(samples: &[DurationSample], since: i64, now: i64) -> Vec<(i64, f32)> {
    let start = since - (now - since).max(CHART_LEAD_SECONDS);
    let step = ((now - start) / CHART_POINTS / MINUTE_SECONDS + 1) * MINUTE_SECONDS;
    let shown = &samples[samples.partition_point(|sample| sample.time < start)..];
    let steps = shown.chunk_by(|a, b| a.time / step == b.time / step);
    steps.filter_map(|samples| Some((samples[0].time / step * step, midpoint(median(samples)?)))).collect()
}

fn present_samples(samples: &[DurationSample], now: i64) -> Option<&[DurationSample]> {
    let newest = samples.last()?.time;
    let mut requests = 0.0;
    let start = samples.iter().rposition(|sample| {
        let is_enough = requests >= MIN_PRESENT_REQUESTS && newest - sample.time >= PRESENT_SECONDS;
        requests += f64::from(sample.count);
        is_enough
    })?;
    samples.get(start + 1..).filter(|present| now - present[0].time <= MAX_PRESENT_SECONDS)
}

fn share_above(samples: &[DurationSample], seconds: f32) -> MinuteShare {
    let count = |sample: &DurationSample| f64::from(sample.count);
    let bad = samples.iter().filter(|sample| sample.high_seconds > seconds).map(count).sum();
    MinuteShare { bad, all: samples.iter().map(count).sum() }
}

/// The bucket of the median request.
fn median(samples: &[DurationSample]) -> Option<DurationSample> {
    let mut sorted = samples.to_vec();
    sorted.sort_unstable_by(|a, b| a.low_seconds.total_cmp(&b.low_seconds));
    let mut rank = sorted.iter().map(|sample| f64::from(sample.count)).sum::<f64>() / 2.0;
    sorted.into_iter().find(|sample| {
        rank -= f64::from(sample.count);
        rank <= 0.0
    })
}

fn midpoint(DurationSample { low_seconds, high_seconds, .. }: DurationSample) -> f32 {
    if high_seconds.is_finite() { low_seconds.midpoint(high_seconds) } else { low_seconds }
}

/// One significant digit is all that buckets give.
fn format_seconds(seconds: f32) -> String {
    let millis = f64::from(seconds.max(1e-3)) * 1e3;
    let unit = 10f64.powf(millis.log10().floor());
    match (millis / unit).round() * unit {
        rounded if rounded < 1e3 => format!("{rounded:.0} ms"),
        rounded => format!("{:.0} s", rounded / 1e3),
    }
}
