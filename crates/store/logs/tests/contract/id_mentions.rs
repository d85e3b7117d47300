//! A search for an id finds it in every place, and returns few other rows.

use super::*;
use log_columns::{RequiredText, ScanHints, TextCondition, TextEnds};

const LINES: u64 = 3000;

fn trace_id(number: u64) -> String {
    format!("{:032x}", u128::from(number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835))
}

fn with_metadata(line: TestLine, id: &str) -> TestLine {
    TestLine { metadata: vec![("trace_id".to_owned(), id.to_owned())], ..line }
}

#[test]
fn an_id_is_found_in_columns_texts_metadata_and_stream_labels() {
    let [in_text, across_values, in_label, unknown] = [0, 1, 2, 3].map(|number| trace_id(2 * LINES + number));
    let served = |number: u64| {
        let own = line("x", number as i64, &format!("served trace={} ok", trace_id(number)));
        with_metadata(own, &trace_id(LINES + number))
    };
    let mut lines: Vec<TestLine> = (0..LINES).map(served).collect();
    lines.push(line("x", 5000, &format!("served trace=zz{in_text}zz ok")));
    lines.push(line("x", 5001, &format!("served trace=00{across_values} ok")));
    lines.push(line(&in_label, 5002, "plain"));
    let mut store = TestStore::new(LogStoreSettings { page_rows: 100, ..LogStoreSettings::default() });
    store.add("a", &lines);
    let reader = LogPartReader::open(Arc::new(MemorySections(store.encode().remove(0).sections))).expect("opens");
    let search = |id: &str| {
        let required = RequiredText { text: id.to_owned(), ends: TextEnds::Open, may_be_in_stream: true };
        let hints = ScanHints { condition: Some(Arc::new(TextCondition::Has(required))), ..ScanHints::default() };
        lines_of(reader.pages(&LineSelection { hints, ..LineSelection::all() }))
    };

    for (id, want) in [
        (trace_id(7), vec![7]),
        (trace_id(LINES + 9), vec![9]),
        (in_text, vec![5000]),
        (across_values, vec![5001]),
        (unknown, vec![]),
    ] {
        let found = search(&id);
        assert!(want.iter().all(|time| found.iter().any(|line| line.time == *time)), "{id}");
        assert!(found.len() <= 400 * want.len(), "{id}: {} rows", found.len());
    }
    assert!(search(&trace_id(7)[1..]).iter().any(|line| line.time == 7));
    assert!(search(&in_label).iter().any(|line| line.time == 5002));
}
