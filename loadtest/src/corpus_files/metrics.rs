//! Writes the files of a metric corpus.
//!
//! A body is `WriteRequest{timeseries=1{labels=1{name=1, value=2}, samples=2{value=1 double, timestamp=2}}}`.

use super::args::MetricCorpusArgs;
use super::body_file::{BodyFileWriter, BodyTotals};
use super::series::{CorpusSeries, CorpusSeriesSet};
use crate::draft::BodyDraft;
use anyhow::{Context, ensure};
use model::clock::unix_nanos;

/// The seconds between the last scrape of a corpus and its generation.
const MIN_AGE_SECONDS: i64 = 60;

/// Writes `metrics-N.blk` and `metrics-manifest.json`. Returns the manifest.
pub fn write_metric_corpus(args: &MetricCorpusArgs) -> anyhow::Result<String> {
    let output = &args.output;
    let interval = args.interval.as_secs() as i64;
    ensure!(interval > 0, "--interval is less than a second");
    std::fs::create_dir_all(&output.out).with_context(|| format!("cannot create {}", output.out.display()))?;
    let scrapes = i64::from(args.scrapes);
    let start = output.start.unwrap_or(unix_nanos() / 1_000_000_000 - scrapes * interval - MIN_AGE_SECONDS);
    let start = start / interval * interval;
    let mut set = CorpusSeriesSet::new(output.seed, args.series as usize, output.files as usize, interval);
    let mut files = Vec::new();
    for number in 0..output.files {
        files.push(BodyFileWriter::create(&output.out.join(format!("metrics-{number}.blk")))?);
    }
    for scrape in 0..scrapes {
        set.advance();
        for (number, file) in files.iter_mut().enumerate() {
            let series: Vec<&CorpusSeries> = set.series.iter().filter(|series| series.file == number).collect();
            for batch in series.chunks(args.batch as usize) {
                let body = encode_samples(batch, (start + scrape * interval) * 1000);
                file.write_body("", &body.bytes, batch.len() as u64, body.bytes.len() as u64)?;
            }
        }
    }
    let mut totals = BodyTotals::default();
    for file in files {
        totals += file.finish()?;
    }
    let BodyTotals { bodies, rows, protobuf_bytes, wire_bytes } = totals;
    let manifest = format!(
        "{{\"kind\":\"metrics\",\"seed\":{},\"series\":{},\"containers\":{},\"histograms\":{},\"samples\":{rows},\
         \"pb_bytes\":{protobuf_bytes},\"wire_bytes\":{wire_bytes},\"requests\":{bodies},\"start\":{start},\"end\":{},\
         \"interval\":{interval}}}",
        output.seed,
        set.series.len(),
        set.containers,
        set.histogram_count(),
        start + (scrapes - 1) * interval,
    );
    std::fs::write(output.out.join("metrics-manifest.json"), &manifest).context("cannot write the manifest")?;
    Ok(manifest)
}

/// Encodes one sample of each series. `time` is the start of the scrape interval in Unix milliseconds.
fn encode_samples(batch: &[&CorpusSeries], time: i64) -> BodyDraft {
    let mut body = BodyDraft::default();
    for series in batch {
        let mut sample = BodyDraft::default();
        // Protobuf omits a double that is 0.
        if series.value != 0.0 {
            sample.add_varint(1 << 3 | 1);
            sample.add_bytes(&series.value.to_le_bytes());
        }
        sample.add_number_field(2, (time + series.scrape_offset) as u64);
        let mut message = series.labels.clone();
        message.add_message_field(2, &sample);
        body.add_message_field(1, &message);
    }
    body
}
