//! Writes the files of a corpus of spans. Each is one uncompressed request of OTLP in protobuf.

use super::args::TraceCorpusArgs;
use crate::corpus::BodyId;
use crate::traces::TraceGenerator;
use anyhow::Context;

/// The default batch of OpenTelemetry's SDKs.
const SPANS_PER_REQUEST: u32 = 512;
const SPANS_PER_TRACE: u32 = 20;
/// The time is fixed, because trace ids depend on it. `traces/costs.py` moves the spans to the present.
const START_NANOS: i64 = 1_764_000_000 * 1_000_000_000;
/// This makes about 500 spans a second.
const REQUEST_INTERVAL_NANOS: i64 = 1_000_000_000;

/// Writes `spans-N.pb`, whose names sort by time. Returns the numbers of spans and requests as JSON.
pub fn write_trace_corpus(args: &TraceCorpusArgs) -> anyhow::Result<String> {
    std::fs::create_dir_all(&args.out).with_context(|| format!("cannot create {}", args.out.display()))?;
    let generator =
        TraceGenerator { seed: args.seed, lanes: 1, batch: SPANS_PER_REQUEST, trace_spans: SPANS_PER_TRACE };

    let requests = args.spans.div_ceil(SPANS_PER_REQUEST);
    for number in 0..requests {
        let base = START_NANOS + i64::from(number) * REQUEST_INTERVAL_NANOS;
        let request = generator.request(BodyId { tenant: 0, lane: 0, number }, base);
        let path = args.out.join(format!("spans-{number:06}.pb"));
        std::fs::write(&path, request).with_context(|| format!("cannot write {}", path.display()))?;
    }

    let spans = requests * SPANS_PER_REQUEST;
    Ok(format!("{{\"kind\":\"traces\",\"seed\":{},\"spans\":{spans},\"requests\":{requests}}}", args.seed))
}
