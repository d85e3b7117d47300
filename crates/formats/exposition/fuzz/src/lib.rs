//! What the fuzz targets check for each format.

use exposition::{ExpositionError, ExpositionFormat, ExpositionItem, ExpositionParser, LabelBuffer, ParserOptions};

const OPTIONS: ParserOptions = ParserOptions {
    max_item_bytes: 1024,
    key_seed: 0,
    reads_native_histograms: true,
    always_reads_classic_histograms: true,
};

/// The first byte gives the size of the pieces, which must not change the result.
pub fn check_format(format: ExpositionFormat, input: &[u8]) {
    if let [size, body @ ..] = input {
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
