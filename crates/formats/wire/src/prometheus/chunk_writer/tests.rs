//! A decoder written for Prometheus' format reads the chunks back.

use super::*;
use crate::prometheus::chunk::{self, ChunkSamples};
use encoding::protobuf::ProtobufFields;
use model::Labels;
use proptest::prelude::*;

/// Returns the encoding, first time, last time and data of a message.
fn decode_message(message: &[u8]) -> (u64, i64, i64, Vec<u8>) {
    let fields: Vec<_> = ProtobufFields::new(message).map(|field| field.expect("a field")).collect();
    let number = |n: u32| fields.iter().find(|f| f.number == n).map_or(0, |f| f.varint().expect("a number"));
    let data = fields.iter().find(|f| f.number == 4).expect("data").bytes().expect("bytes").to_vec();
    (number(3), number(1) as i64, number(2) as i64, data)
}

fn read_floats(message: &[u8]) -> Vec<(i64, u64)> {
    match chunk::decode_chunk(message).expect("a chunk") {
        ChunkSamples::Floats(samples) => samples.into_iter().map(|(time, value)| (time, value.to_bits())).collect(),
        other => panic!("{other:?}"),
    }
}

fn read_histograms(message: &[u8]) -> Vec<(i64, Histogram)> {
    match chunk::decode_chunk(message).expect("a chunk") {
        ChunkSamples::Histograms(samples) => samples,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_chunk_equals_that_of_prometheus() {
    // Expected bytes from Prometheus' own appender.
    let mut series = SeriesSamples::new(Labels::empty());
    series.times = vec![1000, 2000, 3000, 4001].into();
    series.values = vec![1.0, 1.0, 2.0, 2.5];
    let made = encode_chunks(&series, TimeRange::ALL);
    let (encoding, first, last, data) = decode_message(&made[0]);
    assert_eq!((encoding, first, last, made.len()), (XOR_ENCODING, 1000, 4001, 1));
    assert_eq!(
        read_floats(&made[0]),
        [(1000, 1.0), (2000, 1.0), (3000, 2.0), (4001, 2.5)].map(|(t, v)| (t, f64::to_bits(v)))
    );
    let head = [0, 4, 0xd0, 0x0f, 0x3f, 0xf0, 0, 0, 0, 0, 0, 0, 0xe8, 0x07];
    assert_eq!(data[..head.len()], head);
}

fn time_steps() -> impl Strategy<Value = Vec<i64>> {
    let step = prop_oneof![5 => Just(15_000i64), 3 => 14_000..16_000i64, 2 => 1..1_000_000i64, 1 => 1..1i64 << 40];
    prop::collection::vec(step, 1..400)
}

fn any_number() -> impl Strategy<Value = f64> {
    prop_oneof![4 => (0..50i32).prop_map(f64::from), 2 => any::<f64>(), 1 => Just(f64::NAN), 1 => Just(f64::INFINITY)]
}

proptest! {
    #[test]
    fn floats_are_read_back(start in any::<i32>(), steps in time_steps(), values in prop::collection::vec(any_number(), 400)) {
        let mut series = SeriesSamples::new(Labels::empty());
        let mut time = i64::from(start);
        for (step, value) in steps.iter().zip(&values) {
            time += step;
            series.times.push(time);
            series.values.push(*value);
        }
        let made = encode_chunks(&series, TimeRange::ALL);
        let mut read = Vec::new();
        for message in &made {
            let (encoding, first, last, _) = decode_message(message);
            let samples = read_floats(message);
            prop_assert_eq!((encoding, first, last), (XOR_ENCODING, samples[0].0, samples[samples.len() - 1].0));
            prop_assert!(samples.len() <= MAX_CHUNK_SAMPLES);
            read.extend(samples);
        }
        let want: Vec<_> = series.times.iter().copied().zip(series.values.iter().map(|v| v.to_bits())).collect();
        prop_assert_eq!(read, want);
    }

    #[test]
    fn histograms_are_read_back_and_resets_start_new_chunks(
        all in prop::collection::vec((1..100_000i64, 0..3usize, 0..9u8, 0..4u64), 1..200),
        threshold in prop_oneof![Just(0.0), Just(2f64.powi(-128)), Just(0.001), Just(4.0)],
    ) {
        let mut series = SeriesSamples::new(Labels::empty());
        let mut time = 0;
        let mut count = 0.0;
        for (step, layout, more, hint) in all {
            time += step;
            let reset = if more == 0 { ResetHint::from_code(hint) } else { ResetHint::Unknown };
            count = if more == 1 { 1.0 } else { count + f64::from(more) };
            let spans = [vec![], vec![BucketSpan { offset: 1, length: 2 }], vec![BucketSpan { offset: -300, length: 1 }, BucketSpan { offset: 70_000, length: 2 }]];
            let (schema, custom, zero_count) = if layout == 1 { (CUSTOM_BUCKETS, vec![0.5, 10.0], 0.0) } else { (3, vec![], 1.0) };
            let positive = vec![count; [0, 2, 3][layout]];
            let value = Histogram {
                schema, zero_threshold: threshold, zero_count, count, sum: count * 0.3, reset,
                positive_spans: spans[layout].clone(), positive, custom_values: custom.into(), ..Histogram::default()
            };
            series.histograms.push(HistogramSample { time, start: 0, value: value.into() });
            if step % 7 == 0 {
                time += 1;
                series.times.push(time);
                series.values.push(count);
            }
        }
        let mut read = Vec::new();
        let mut floats = Vec::new();
        let mut until = i64::MIN;
        for message in &encode_chunks(&series, TimeRange::ALL) {
            let (encoding, first, last, _) = decode_message(message);
            prop_assert!(until < first);
            until = last;
            match encoding {
                XOR_ENCODING => floats.extend(read_floats(message)),
                _ => read.extend(read_histograms(message)),
            }
        }
        prop_assert_eq!(floats.len(), series.times.len());
        prop_assert_eq!(read.len(), series.histograms.len());
        let mut before: Option<&Histogram> = None;
        for ((time, got), want) in read.iter().zip(&series.histograms) {
            prop_assert_eq!(*time, want.time);
            let hint = if want.value.reset == ResetHint::Unknown { got.reset } else { want.value.reset };
            prop_assert_eq!(got, &Histogram { reset: hint, ..(*want.value).clone() });
            // A chunk may report `Unknown` as `No` if the counter did not decrease.
            if want.value.reset == ResetHint::Unknown && got.reset == ResetHint::No {
                prop_assert!(before.is_some_and(|before| before.count <= want.value.count));
            }
            prop_assert!(got.reset != ResetHint::Yes || want.value.reset == ResetHint::Yes);
            before = Some(&want.value);
        }
    }
}
