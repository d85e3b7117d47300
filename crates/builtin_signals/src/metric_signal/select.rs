//! Answers a querier from the series of a head.

use super::pushdown::{self, series_projection};
use crate::error::BuiltinSignalError;
use crate::head_usage::{decode_usage_request, emit_usage};
use control::catalog::usage::SignalUsage;
use eval::source::SelectHints;
use metrics::{HeadSeriesIter, SeriesPageWriter};
use signals::{EmitReply, HeadReply, QueryResources, ShardQuery, emit_labels, emit_tenants};
use transport::{rows, v1};

/// The target size of a message with series.
const MAX_PAGE_BYTES: usize = 256 << 10;
/// The most label values in a message.
const VALUES_PER_MESSAGE: usize = 4 << 10;

pub fn answer_query(
    view: &metrics::MetricHeadView,
    query: &ShardQuery,
    resources: &QueryResources,
    emit: EmitReply<'_>,
) -> Result<(), BuiltinSignalError> {
    let ShardQuery { tenant, kind, matchers, range, .. } = query;
    match kind {
        v1::SelectKind::Series => emit_labels(view.series(tenant, matchers, *range), emit),
        v1::SelectKind::Tenants => match decode_usage_request(query) {
            Some(tenants) => {
                let counts = view.count_usage(&tenants);
                let usage = counts.into_iter().map(|own| SignalUsage {
                    rows: own.samples,
                    series: own.series,
                    ..SignalUsage::default()
                });
                emit_usage(usage, emit);
            }
            None => emit_tenants(&view.tenants(), emit),
        },
        v1::SelectKind::LabelValues => {
            let name = String::from_utf8_lossy(&query.argument);
            emit_values(view.label_values(tenant, &name, matchers, *range), emit);
        }
        v1::SelectKind::Rows => {
            // Hints only save work, so unknown ones can be ignored.
            let hints = SelectHints::decode(&query.argument).unwrap_or_default();
            emit_projected(view.select_projected(tenant, matchers, *range, &series_projection(&hints)), emit);
        }
        v1::SelectKind::Metadata => {
            for metadata in view.metadata(tenant) {
                let size = metadata.help.len() + metadata.family.len() + 32;
                if !emit(HeadReply::Metadata(rows::encode_metadata(&metadata)), size) {
                    return Ok(());
                }
            }
        }
        v1::SelectKind::Exemplars => {
            for (labels, exemplars) in view.exemplars(tenant, matchers, *range) {
                let size = labels.packed().len() + 64 * exemplars.len();
                if !emit(HeadReply::Exemplars(rows::encode_exemplars(&labels, &exemplars)), size) {
                    return Ok(());
                }
            }
        }
        v1::SelectKind::OldestTime => {
            let times = view.sample_times(tenant, *range);
            let (minutes, sample_counts): (Vec<_>, _) = times.iter().flat_map(|times| times.counts.clone()).unzip();
            let size = 8 + 12 * minutes.len();
            let time = times.map(|times| times.range.min);
            emit(HeadReply::OldestTime(v1::OldestTime { time, minutes, sample_counts }), size);
        }
        v1::SelectKind::Pushdown => pushdown::evaluate_metrics(view, query, resources, emit)?,
        v1::SelectKind::NewRows | v1::SelectKind::Unspecified => {}
    }
    Ok(())
}

/// Emits at least one message, by which the querier knows that the request was understood.
fn emit_values(all: Vec<String>, emit: EmitReply<'_>) {
    let mut rest = all.into_iter();
    loop {
        let values: Vec<String> = rest.by_ref().take(VALUES_PER_MESSAGE).collect();
        let size = values.iter().map(|value| value.len() + size_of::<String>()).sum();
        if !emit(HeadReply::Values(v1::ValueList { values }), size) || rest.len() == 0 {
            return;
        }
    }
}

/// Emits series for a querier that has sent hints.
fn emit_projected(mut all: HeadSeriesIter<'_>, emit: EmitReply<'_>) {
    let mut page = SeriesPageWriter::default();
    loop {
        while page.bytes() < MAX_PAGE_BYTES
            && let Some(series) = all.next_identified()
        {
            page.push(series);
        }
        let size = page.bytes();
        if size == 0 || !emit(HeadReply::Encoded(page.take().into()), size) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Labels, TenantId, TimeRange};
    use wire::batch::BodyFormat;
    use wire::prometheus;

    /// A head with more series than fit into a message.
    fn large_head() -> metrics::MetricHead {
        let mut body = Vec::new();
        for pod in 0..=VALUES_PER_MESSAGE {
            let mut series = Vec::new();
            prometheus::write::put_labels(&mut series, &Labels::from_pairs([("pod", format!("{pod:0100}"))]));
            (1..=2).for_each(|time| prometheus::write::put_sample(&mut series, time, 1.0));
            encoding::protobuf::put_bytes(&mut body, 1, &series);
        }
        let header = wire::batch::BatchHeader {
            id: model::BatchId(0),
            tenant: TenantId::anonymous(),
            format: BodyFormat::PromV1,
            rows: 0,
            body_len: body.len() as u32,
            times: TimeRange::EMPTY,
            streams: Vec::new(),
        };
        let head = metrics::MetricHead::new(Default::default());
        head.apply(1, &header, &body).expect("applies");
        head
    }

    fn replies(send: impl FnOnce(EmitReply<'_>)) -> Vec<HeadReply> {
        let mut all = Vec::new();
        send(&mut |reply, _| {
            all.push(reply);
            true
        });
        all
    }

    #[test]
    fn many_series_come_in_several_messages() {
        let view = large_head().view();
        let select = || view.select(&TenantId::anonymous(), &[], TimeRange::ALL);
        let want: Vec<metrics::IdentifiedSeries> = select().map(Into::into).collect();
        let answer = replies(|emit| emit_projected(select(), emit));
        assert!(answer.len() > 1);

        let mut got = Vec::new();
        for reply in answer {
            let HeadReply::Encoded(page) = reply else { panic!("{reply:?}") };
            metrics::read_series_page(&page, &mut got).expect("a page");
        }
        assert!(got == want);
    }

    #[test]
    fn label_values_come_in_at_least_one_message() {
        for (count, want) in [(0, &[0][..]), (VALUES_PER_MESSAGE + 1, &[VALUES_PER_MESSAGE, 1])] {
            let len = |reply| if let HeadReply::Values(message) = reply { message.values.len() } else { usize::MAX };
            let answer = replies(|emit| emit_values(vec![String::new(); count], emit));
            assert_eq!(answer.into_iter().map(len).collect::<Vec<_>>(), want);
        }
    }
}
