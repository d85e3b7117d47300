//! The series in both kinds of responses to a remote read.

use crate::series::{SourceChunk, SourceSeries};
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use model::Labels;
use wire::prometheus::chunk::{ChunkSamples, split_chunk};
use wire::prometheus::{self, RemoteWriteVersion, TimeSeries, chunked_read};

/// Reads the message of one frame of a streamed response.
pub fn read_frame(message: &[u8]) -> Result<Vec<SourceSeries>, DecodeError> {
    let mut all = Vec::new();
    for series in chunked_read::read_all_series(message)? {
        let chunks = series.chunks.into_iter().map(split_chunk);
        let chunks = chunks.map(|chunk| chunk.map(|(kind, data)| SourceChunk::Encoded { kind, data: data.into() }));
        all.push(new_series(series.labels, chunks.collect::<Result<_, _>>()?));
    }
    Ok(all)
}

/// Reads an uncompressed `prometheus.ReadResponse`. Each of its results has the layout of a write request.
pub fn read_response(body: &[u8]) -> Result<Vec<SourceSeries>, DecodeError> {
    let mut all = Vec::new();
    for field in ProtobufFields::new(body).with_number(1) {
        for series in prometheus::series(field?.bytes()?, RemoteWriteVersion::V1) {
            all.push(read_samples(&series?)?);
        }
    }
    Ok(all)
}

fn read_samples(series: &TimeSeries<'_>) -> Result<SourceSeries, DecodeError> {
    let labels = Labels::from_pairs(series.labels().collect::<Result<Vec<_>, _>>()?);
    let floats = series.samples().map(|sample| sample.map(|sample| (sample.time, sample.value)));
    let histograms = series.histograms().map(|sample| sample.map(|sample| (sample.time, sample.value)));
    let chunks = vec![
        SourceChunk::Decoded(ChunkSamples::Floats(floats.collect::<Result<_, _>>()?)),
        SourceChunk::Decoded(ChunkSamples::Histograms(histograms.collect::<Result<_, _>>()?)),
    ];
    Ok(new_series(labels, chunks))
}

fn new_series(labels: Labels, chunks: Vec<SourceChunk>) -> SourceSeries {
    SourceSeries { labels, origin: "the response".into(), chunks, deleted: Vec::new() }
}
