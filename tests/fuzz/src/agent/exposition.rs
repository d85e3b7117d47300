//! Reads arbitrary bytes as the text format, as OpenMetrics, and as delimited protobuf.

use exposition::{ExpositionError, ExpositionFormat, ExpositionItem, ExpositionParser, LabelBuffer, ParserOptions};

pub const SEEDS: &[&[u8]] =
    &[b"\x03# TYPE a counter\na_total{b=\"c\"} 1\n# EOF\n", b"\x03\x09\n\x01a\x18\x01\"\x02\x12\0"];

const OPTIONS: ParserOptions = ParserOptions {
    max_item_bytes: 1024,
    key_seed: 0,
    reads_native_histograms: true,
    always_reads_classic_histograms: true,
};

/// The first byte gives the size of the pieces, which must not change the result.
pub fn run(data: &[u8]) {
    let [size, body @ ..] = data else { return };
    for format in [ExpositionFormat::Text, ExpositionFormat::OpenMetrics, ExpositionFormat::Protobuf] {
        assert_eq!(parse(format, body, usize::from(*size) + 1), parse(format, body, usize::MAX));
    }
}

fn parse(format: ExpositionFormat, body: &[u8], piece_bytes: usize) -> (Vec<u64>, Result<(), ExpositionError>) {
    let mut keys = Vec::new();
    let mut labels = LabelBuffer::default();
    let mut each = |item: ExpositionItem<'_>| {
        if let ExpositionItem::Sample(sample) = item {
            sample.series.read_labels(&mut labels)?;
            assert!(labels.iter().map(|(name, _)| name).is_sorted());
            sample.exemplars.iter().for_each(|(labels, ..)| labels.for_each(drop));
            keys.push(sample.series.key);
        }
        Ok(())
    };
    let mut parser = ExpositionParser::new(format, OPTIONS);
    let pushed = body.chunks(piece_bytes).try_for_each(|piece| parser.push(piece, &mut each));
    let result = pushed.and_then(|()| parser.finish(&mut each));
    (keys, result)
}
