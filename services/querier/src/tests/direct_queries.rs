//! Typed calls and their JSON have the same samples.

use super::{RUNTIME, TestWorld, admit, append_samples, default_limits};
use crate::{DirectQuery, FloatSeries, QueryDialect};
use model::clock::unix_millis;
use model::{Labels, Reason, Signal};
use serde_json::{Value, json};

#[test]
fn direct_queries_keep_their_times_and_errors() {
    let _within = RUNTIME.enter();
    let world = TestWorld::new(Signal::Metrics, 1);
    let start = (unix_millis() / 60_000 - 1) * 60_000;
    let labels = Labels::from_pairs([("__name__", "up"), ("job", "shop")]);
    append_samples(&world, 0, &[(&labels, start, 1.0), (&labels, start + 1500, 2.0)]);
    let querier = world.querier(default_limits());
    let admitted = &admit("acme")[0];

    for (query, points) in [
        (DirectQuery::instant("up", start + 1499), vec![(start + 1499, 1.0)]),
        (DirectQuery::range("up", start, start + 1500, 1500), vec![(start, 1.0), (start + 1500, 2.0)]),
    ] {
        let answer = RUNTIME.block_on(querier.query_metrics(admitted, &query)).expect("answers");
        assert_eq!(answer.series, [FloatSeries { labels: labels.clone(), points }]);
    }
    assert_eq!(
        RUNTIME.block_on(querier.list_metric_labels(admitted, "up", start)).expect("answers"),
        ["__name__", "job"]
    );

    for dialect in [QueryDialect::Promql, QueryDialect::Logql] {
        let run =
            |text: &str| RUNTIME.block_on(querier.query_json(admitted, dialect, &DirectQuery::instant(text, start)));
        let answer: Value = serde_json::from_slice(&run("vector(2)").expect("answers")).expect("JSON");
        assert_eq!(answer["data"]["result"][0]["value"], json!([start / 1000, "2"]));
        assert_eq!(run("{").map_err(|error| error.reason), Err(Reason::BadInput));
    }
}
