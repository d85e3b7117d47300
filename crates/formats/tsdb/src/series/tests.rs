//! The chunks are the output of Prometheus's own appenders for the samples in the tests.

use super::*;
use model::rows::STALE_NAN_BITS;

const STALE: f64 = f64::from_bits(STALE_NAN_BITS);

/// It has each prefix, and the lowest change of the step that fits into 13 and into 20 bits.
const XOR2: &[u8] = b"\x00\x0a\x00\xd0\x0f\x3f\xf0\x00\x00\x00\x00\x00\x00\xc0\xcf\x24\xc1\x2f\xff\xa7\xff\xaf\
    \xc3\x33\x33\x33\x33\x33\x37\xed\x00\x0c\xec\xaa\xaa\xaa\xaa\xaa\xaa\x9e\x80\x00\x0f\xe0\
    \x00\x00\x00\x25\x40\xac\xc4\x00";
const XOR2_STARTS: &[u8] = b"\x00\x05\x82\xd0\x0f\x7f\xf0\x00\x00\x00\x00\x00\x02\xe8\x07\xe8\x07\xc1\x32\x00\x67\xff\
    \xfb\x1f\x1e\x3e\x87\xc0\x79\xe0";
/// From its 128th sample on, a chunk has start timestamps even if they do not change.
const XOR2_LONG: &[u8] = b"\x00\x82\xff\xd0\x0f\x3f\xf0\x00\x00\x00\x00\x00\x00\xc2\x0f\xe8\x07\x00\x00\x00\x00\x00\
    \x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\xf3\xe0\x22\xf1\xf4\x3c\x7d\x00";
const HISTOGRAMS: &[u8] = b"\x00\x04\x81\x00\x46\x67\x8f\xa2\xc3\xff\x00\x00\x00\x00\x00\x00\x08\xc6\x3d\x00\xfe\x3e\
    \x88\xb0\x97\xff\xc8\x86\x2f\x7f\xf0\x00\x00\x00\x00\x00\x02\x00";
const FLOAT_GAUGES: &[u8] = b"\xc0\x04\x81\x00\x46\x67\x8f\xa1\x00\x60\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\
    \x00\x00\xff\xc0\x00\x00\x00\x00\x00\x00\xff\xc0\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\
    \x00\x00\x00\x01\x00\x20\x00\x00\x00\x00\x00\x03\xa0\x1f\xc7\xd1\xb4\x1b\x09\x7f\xfc\xd6\
    \x16\x61\x36\x00\xec\x5e\xff\xe0\x00\x00\x00\x00\x00\x04\x00";

fn source_series(kind: u64, data: &[u8]) -> SourceSeries {
    let chunks = vec![SourceChunk::Encoded { kind, data: data.into() }];
    SourceSeries { labels: Labels::empty(), origin: "block".into(), chunks, deleted: Vec::new() }
}

/// An expected sample is a time, a start, and a value or sum.
#[track_caller]
fn check(copies: &[SourceSeries], expected: &[(i64, i64, f64)]) -> SeriesSamples {
    let series = SeriesDecoder::new(TimeRange::ALL).decode(copies);
    let mut found = Vec::new();
    for (index, value) in series.values.iter().enumerate() {
        found.push((series.times[index], series.starts.get(index).copied().unwrap_or(0), value.to_bits()));
    }
    for sample in &series.histograms {
        found.push((sample.time, sample.start, sample.value.sum.to_bits()));
    }

    assert_eq!(found, Vec::from_iter(expected.iter().map(|&(time, start, value)| (time, start, value.to_bits()))));
    series
}

#[test]
fn xor2_chunks_are_decoded() {
    check(
        &[source_series(4, XOR2)],
        &[
            (1_000, 0, 1.0),
            (601_000, 0, 2.0),
            (1_201_000, 0, 2.0),
            (1_801_000, 0, 1.0),
            (2_401_000, 0, 1.1),
            (3_001_000, 0, STALE),
            (3_601_000, 0, 1.1),
            (4_196_904, 0, 1.2),
            (4_268_520, 0, STALE),
            (10_004_268_520, 0, 1.2),
        ],
    );
    check(
        &[source_series(4, XOR2_STARTS)],
        &[(1_000, 500, STALE), (2_000, 500, 3.0), (3_000, 2_900, 1.0), (4_000, 2_900, 1.0), (5_000, 0, 1.0)],
    );
    check(&[source_series(4, XOR2_LONG)], &Vec::from_iter((1..=130).map(|second| (1_000 * second, 7, 1.0))));
}

#[test]
fn histograms_with_start_timestamps_are_decoded() {
    for (kind, data, reset) in [(5, HISTOGRAMS, ResetHint::Unknown), (6, FLOAT_GAUGES, ResetHint::Gauge)] {
        let series = check(
            &[source_series(kind, data)],
            &[(1_000, 500, 1.0), (2_000, 1_000, 2.0), (3_000, 2_000, STALE), (4_000, 3_000, STALE)],
        );
        let second = &series.histograms[1].value;
        assert_eq!((second.count, second.reset, second.integer), (7.0, reset, kind == 5));
        assert_eq!(second.positive, [1.0, 2.0, 4.0]);
    }
}

#[test]
fn start_timestamps_stay_with_their_samples() {
    let first = SourceSeries { deleted: vec![TimeRange::new(0, 2_000)], ..source_series(4, XOR2_STARTS) };
    let second = SourceSeries { deleted: vec![TimeRange::new(4_000, i64::MAX)], ..source_series(4, XOR2_LONG) };
    check(
        &[first, second],
        &[(1_000, 7, 1.0), (2_000, 7, 1.0), (3_000, 2_900, 1.0), (4_000, 2_900, 1.0), (5_000, 0, 1.0)],
    );
}

#[test]
fn cut_chunks_are_reported_and_flipped_bits_do_not_panic() {
    for (kind, data) in [(4, XOR2), (4, XOR2_STARTS), (4, XOR2_LONG), (5, HISTOGRAMS), (6, FLOAT_GAUGES)] {
        for length in 0..data.len() {
            let mut decoder = SeriesDecoder::new(TimeRange::ALL);
            let series = decoder.decode(&[source_series(kind, &data[..length])]);
            assert!(series.is_empty() && decoder.damage.len() == 1, "{length} bytes of {data:?}");
        }

        for bit in 0..8 * data.len() {
            let mut flipped = data.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            SeriesDecoder::new(TimeRange::ALL).decode(&[source_series(kind, &flipped)]);
        }
    }
}
