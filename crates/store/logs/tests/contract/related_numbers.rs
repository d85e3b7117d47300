//! Values whose two numbers rise or fall together: an address and its port, or a decimal and its count of digits.

use super::*;
use encoding::cursor::ByteCursor;
use log_columns::{RequiredText, TextCondition, TextEnds};

/// What version 0.4.0 made of `related_lines`: for each section, its kind and its bytes after their length.
const RELEASED_PART: &[u8] = include_bytes!("related_numbers.part");

fn related_lines() -> Vec<TestLine> {
    let text = |n: i64| {
        let backend = (n * n / 7 + n / 3) % 3;
        let rising = format!("10.0.0.{}:{}", 11 + backend, 8001 + backend);
        let falling = format!("172.18.0.{}:{}", 2 + n % 2, 8081 - n % 2);
        let ratio = ["0", "0.1", "0.02"][(n * n / 5 % 3) as usize];
        format!("request {n} was served rising={rising} falling={falling} ratio={ratio}")
    };
    (0..3000).map(|n| line("a", 1_766_000_000_000_000_000 + n, &text(n))).collect()
}

#[test]
fn numbers_that_go_together_round_trip() {
    check(&related_lines(), 2);
}

fn open_released() -> LogPartReader {
    let mut cursor = ByteCursor::new(RELEASED_PART);
    let mut sections = Vec::new();
    while !cursor.is_empty() {
        sections.push((cursor.read_u8().expect("a kind"), Bytes::from(cursor.read_bytes().expect("a section"))));
    }
    LogPartReader::open(Arc::new(MemorySections(sections))).expect("opens")
}

#[test]
fn only_a_table_that_marks_colors_rules_out_words_between_them() {
    let mut store = TestStore::new(small_settings());
    store.add("t", &related_lines());
    let current = open(store.encode().remove(0));

    let word =
        TextCondition::Has(RequiredText { text: "zebulon".into(), ends: TextEnds::Words, may_be_in_stream: false });
    let read = |reader: &LogPartReader, condition| {
        let mut selection = LineSelection::all();
        selection.hints.condition = Some(Arc::new(condition));
        lines_of(reader.pages(&selection)).len()
    };
    let without_colors = TextCondition::WithoutColors(Box::new(word.clone()));
    assert_eq!(read(&open_released(), word), 0);
    assert_eq!(read(&open_released(), without_colors.clone()), related_lines().len());
    assert_eq!(read(&current, without_colors), 0);
}

#[test]
fn a_number_that_a_release_derived_from_its_own_column_is_read() {
    let reader = open_released();
    reader.verify().expect("is whole");

    for needle in ["", "10.0.0.12:8002", ":8080", "ratio=0.02"] {
        let selection = LineSelection { contains: vec![needle.to_owned()], ..LineSelection::all() };
        let matching = |lines: Vec<TestLine>| -> Vec<(i64, String)> {
            lines.into_iter().filter(|line| line.text.contains(needle)).map(|line| (line.time, line.text)).collect()
        };
        assert_eq!(matching(lines_of(reader.pages(&selection))), matching(related_lines()), "{needle}");
    }
}
