//! The `data` field of a JSON response. A matrix or vector is written while it is sent, because its points take less
//! memory than their text.

use axum::body::Body;
use bytes::Bytes;
use eval::json;
use eval::value::{InstantSample, SeriesPoints};
use futures::{Stream, StreamExt, stream};
use std::convert::Infallible;
use std::iter::Peekable;

/// A piece of the body is about this long, which takes far less than a millisecond to write. Shorter bodies are sent at
/// once, with their length.
const BODY_PIECE_BYTES: usize = 64 << 10;

type ResultItems<T> = Box<dyn Iterator<Item = T> + Send>;

/// Either a text, or the series of a matrix or the samples of a vector with the text before and after them.
pub struct ResponseData {
    head: String,
    series: ResultItems<SeriesPoints>,
    samples: ResultItems<InstantSample>,
    tail: String,
}

impl From<String> for ResponseData {
    fn from(text: String) -> ResponseData {
        ResponseData {
            head: text,
            series: Box::new(std::iter::empty()),
            samples: Box::new(std::iter::empty()),
            tail: String::new(),
        }
    }
}

impl ResponseData {
    /// Returns an object whose `result` is a matrix.
    pub fn matrix(series: impl IntoIterator<Item = SeriesPoints, IntoIter: Send + 'static>) -> ResponseData {
        ResponseData { series: Box::new(series.into_iter()), ..ResponseData::empty_result("matrix") }
    }

    /// Returns an object whose `result` is a vector.
    pub fn vector(samples: impl IntoIterator<Item = InstantSample, IntoIter: Send + 'static>) -> ResponseData {
        ResponseData { samples: Box::new(samples.into_iter()), ..ResponseData::empty_result("vector") }
    }

    fn empty_result(result_type: &str) -> ResponseData {
        ResponseData { tail: "]}".into(), ..format!("{{\"resultType\":\"{result_type}\",\"result\":[").into() }
    }

    /// Returns the end of the text, so that the caller can append to it.
    pub fn end_mut(&mut self) -> &mut String {
        if self.tail.is_empty() { &mut self.head } else { &mut self.tail }
    }

    pub fn prepend(&mut self, text: &str) {
        self.head.insert_str(0, text);
    }

    pub fn into_body(self) -> Body {
        let mut pieces = BodyPieces::new(self);
        let first = pieces.next().unwrap_or_default();
        match pieces.is_done() {
            true => first.into(),
            false => Body::from_stream(stream::iter([Ok::<_, Infallible>(first)]).chain(stream_cooperatively(pieces))),
        }
    }

    pub fn into_pieces(self) -> impl Stream<Item = Result<Bytes, Infallible>> {
        stream_cooperatively(BodyPieces::new(self))
    }
}

/// Yields to the runtime between pieces: without that, a client that reads quickly would occupy the thread for the
/// whole body.
fn stream_cooperatively(pieces: BodyPieces) -> impl Stream<Item = Result<Bytes, Infallible>> {
    stream::unfold(pieces, |mut pieces| async move {
        tokio::task::yield_now().await;
        pieces.next().map(|piece| (Ok(piece), pieces))
    })
}

/// Writes the text piece by piece. Each series is dropped after it has been written.
struct BodyPieces {
    /// Text that comes before the next series.
    text: String,
    series: ResultItems<SeriesPoints>,
    /// The series being written, and how many of its samples have been written.
    current: Option<(SeriesPoints, usize)>,
    samples: Peekable<ResultItems<InstantSample>>,
    tail: String,
    /// The capacity to reserve for a piece. Most responses are short, so the first piece has none.
    capacity: usize,
}

impl BodyPieces {
    fn new(ResponseData { head, mut series, samples, tail }: ResponseData) -> BodyPieces {
        let current = series.next().map(|series| (series, 0));
        BodyPieces { text: head, series, current, samples: samples.peekable(), tail, capacity: 0 }
    }

    fn is_done(&self) -> bool {
        self.text.is_empty() && self.current.is_none() && self.tail.is_empty()
    }
}

impl Iterator for BodyPieces {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if self.is_done() {
            return None;
        }
        let mut out = std::mem::take(&mut self.text);
        out.reserve(self.capacity.saturating_sub(out.len()));
        self.capacity = BODY_PIECE_BYTES + BODY_PIECE_BYTES / 8;
        while let Some((series, at)) = &mut self.current {
            if !json::write_series(&mut out, series, at, BODY_PIECE_BYTES) {
                return Some(out.into());
            }
            self.current = self.series.next().map(|series| (series, 0));
            if self.current.is_some() {
                out.push(',');
            }
        }
        while let Some(sample) = self.samples.next() {
            json::write_instant_sample(&mut out, &sample);
            if self.samples.peek().is_some() {
                out.push(',');
                if out.len() >= BODY_PIECE_BYTES {
                    return Some(out.into());
                }
            }
        }
        out.push_str(&std::mem::take(&mut self.tail));
        Some(out.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::HttpBody;
    use eval::value::SampleValue;
    use model::{Histogram, Labels};
    use std::sync::Arc;

    fn test_series(name: &str, floats: i64, histograms: i64) -> SeriesPoints {
        let histogram = Arc::new(Histogram { count: 2.0, sum: 5.5, ..Histogram::default() });
        SeriesPoints {
            labels: Some(Labels::from_pairs([("n", name)])),
            points: (0..floats).map(|at| (at * 1500, at as f64 / 8.0)).collect(),
            histograms: (0..histograms).map(|at| (at * 1000, histogram.clone())).collect(),
        }
    }

    async fn check_body(all: Vec<SeriesPoints>, pieces: usize) {
        let of = |series: &SeriesPoints| {
            let value = |value: f64| serde_json::json!(value.to_string());
            let seconds = |millis: i64| match millis % 1000 {
                0 => serde_json::json!(millis / 1000),
                _ => serde_json::json!(millis as f64 / 1000.0),
            };
            let floats: Vec<_> =
                series.points.iter().map(|(time, v)| serde_json::json!([seconds(*time), value(*v)])).collect();
            let histograms: Vec<_> = series
                .histograms
                .iter()
                .map(|(time, h)| serde_json::json!([seconds(*time), {"count": value(h.count), "sum": value(h.sum)}]))
                .collect();
            let mut object = serde_json::json!({"metric": {"n": series.labels().value("n")}});
            for (name, list) in [("values", floats), ("histograms", histograms)] {
                if !list.is_empty() {
                    object[name] = list.into();
                }
            }
            object
        };
        let result: Vec<_> = all.iter().map(of).collect();
        let want = serde_json::json!({"resultType": "matrix", "result": result, "more": 1});
        let [cut, data] = [all.clone(), all].map(|all| {
            let mut data = ResponseData::matrix(all);
            data.end_mut().truncate(1);
            data.end_mut().push_str(",\"more\":1}");
            data
        });
        let cut: Vec<Bytes> = BodyPieces::new(cut).collect();
        assert_eq!(cut.len(), pieces);
        assert!(cut.iter().all(|piece| piece.len() < BODY_PIECE_BYTES + 1000));
        let body = data.into_body();
        assert_eq!(body.size_hint().exact().is_some(), pieces == 1);
        let sent = axum::body::to_bytes(body, usize::MAX).await.expect("a body");
        assert_eq!(sent, cut.concat());
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&sent).expect("JSON"), want);
    }

    #[tokio::test]
    async fn a_matrix_is_complete_in_one_or_several_pieces() {
        check_body(vec![], 1).await;
        check_body(
            vec![test_series("a", 3, 0), test_series("b", 0, 2), test_series("c", 2, 2), test_series("d", 0, 0)],
            1,
        )
        .await;
        check_body(vec![test_series("a", 11_000, 0), test_series("b", 5_000, 5_000), test_series("c", 1, 0)], 7).await;
    }

    #[test]
    fn a_vector_is_complete_in_one_or_several_pieces() {
        for (count, pieces) in [(0, 1), (1, 1), (2000, 2)] {
            let labels = Labels::from_pairs([("n", "a")]);
            let sample = InstantSample { labels, time_ms: 1500, value: SampleValue::Float(2.0) };
            let cut: Vec<Bytes> = BodyPieces::new(ResponseData::vector(vec![sample; count])).collect();
            let result = vec![serde_json::json!({"metric": {"n": "a"}, "value": [1.5, "2"]}); count];
            let got: serde_json::Value = serde_json::from_slice(&cut.concat()).expect("JSON");
            assert_eq!((got, cut.len()), (serde_json::json!({"resultType": "vector", "result": result}), pieces));
        }
    }

    #[tokio::test]
    async fn text_is_sent_unchanged() {
        let mut data = ResponseData::from("[1]".to_owned());
        data.prepend("{\"data\":");
        data.end_mut().push('}');
        let sent = axum::body::to_bytes(data.into_body(), usize::MAX).await.expect("a body");
        assert_eq!(sent, "{\"data\":[1]}");
    }
}
