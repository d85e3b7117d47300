//! A head's parts and its remaining lines have every row, and the flush takes full row groups as they are.

use super::*;
use block::HeadPart;
use ouro_logs::LogHeadView;

/// The kinds of all sections of a part of logs.
const SECTIONS: Range<u8> = 1..7;

impl TestStore {
    fn with_pool(limit: u64) -> TestStore {
        let head = LogHead::with_limits(small_settings(), Arc::default(), pool(limit));
        TestStore { head, ..TestStore::new(small_settings()) }
    }

    /// Adds batches of about 20 kB, ten for each row group. Later batches have streams that sort first.
    fn add_batches(&mut self, count: usize) -> Vec<TestLine> {
        let mut all = Vec::new();
        for _ in 0..count {
            let number = self.next as i64;
            let app = format!("app-{}", 99 - number / 7 % 99);
            let text = |row: i64| format!("request {number}.{row} {}", "was served in time ".repeat(48));
            let lines: Vec<TestLine> = (0..20).map(|row| line(&app, number * 100 + row, &text(row))).collect();
            self.add("a", &lines);
            all.extend(lines);
        }
        all
    }

    fn run_tasks(&self) {
        for task in self.head.part_tasks() {
            task.run().expect("encodes");
        }
    }

    fn tick(&self, count: usize) {
        (0..count).for_each(|_| self.head.tick());
        self.run_tasks();
    }

    fn query(&self, selection: &LineSelection) {
        self.head.view().encode_selected(&tenant("a"), selection).expect("encodes");
    }

    /// Returns the number of parts, and of the rows that are in none.
    fn shape(&self) -> (usize, u64) {
        let (parts, rest) = self.head.view().split_parts(&tenant("a"));
        (parts.len(), rest.max_rows(&tenant("a"), TimeRange::ALL))
    }
}

fn lines_of_part(part: &HeadPart) -> Vec<TestLine> {
    let sections = SECTIONS.map(|kind| (kind, Bytes::copy_from_slice(part.section(kind)))).collect();
    lines_of(LogPartReader::open(Arc::new(MemorySections(sections))).expect("opens").pages(&LineSelection::all()))
}

fn lines_of_view(view: &LogHeadView) -> Vec<TestLine> {
    let (parts, rest) = view.split_parts(&tenant("a"));
    let mut lines = lines_of(rest.pages(&tenant("a"), &LineSelection::all()));
    lines.extend(parts.iter().flat_map(|part| lines_of_part(part)));
    sorted(&lines)
}

#[test]
fn the_flush_reads_no_batch_of_an_encoded_row_group_again() {
    let mut store = TestStore::new(small_settings());
    let lines = store.add_batches(34);
    store.run_tasks();
    assert_eq!(store.shape(), (3, 4 * 20));
    let [part] = &store.encode()[..] else { panic!("one tenant") };
    assert_eq!(store.reads.load(Ordering::Relaxed), 34);
    let reader = open(part.clone());
    reader.verify().expect("is whole");
    assert_eq!(lines_of(reader.pages(&LineSelection::all())), sorted(&lines));
}

#[test]
fn tasks_begin_with_the_oldest_rows_and_leave_the_flush_none() {
    let mut store = TestStore::new(small_settings());
    store.add_batches(24);
    let frozen = store.head.freeze(store.next);
    store.add_batches(14);
    let starts = Vec::from_iter(store.head.part_tasks().iter().map(|task| task.due.first_index));
    assert_eq!(starts, [0, 10, 20, 24].map(|batches| starts[0] + batches));

    store.run_tasks();
    assert_eq!(store.reads.load(Ordering::Relaxed), 34);
    assert_eq!(frozen.encode().next().expect("a part").expect("encodes").rows, 24 * 20);
    assert_eq!(store.reads.load(Ordering::Relaxed), 34);
}

#[test]
fn only_a_search_for_a_rare_text_waits_and_only_for_a_large_backlog() {
    for (batches, texts, waits) in
        [(104, &["absent"][..], true), (44, &["absent"], false), (104, &["served"], false), (104, &[], false)]
    {
        let mut store = TestStore::new(small_settings());
        store.add_batches(batches);
        let selection =
            LineSelection { contains: texts.iter().map(|text| (*text).into()).collect(), ..LineSelection::all() };
        assert_eq!(store.head.view().find_searched_backlog(&tenant("a"), &selection).is_some(), waits, "{texts:?}");
    }
}

#[test]
fn a_query_meets_only_the_backlog_that_it_selects() {
    let mut store = TestStore::new(small_settings());
    store.add_batches(44);
    store.head.part_tasks().remove(0).run().expect("encodes");
    let start = store.head.part_tasks()[0].due.first_index;
    let mut view = store.head.view();
    let narrow = LineSelection { range: TimeRange::new(0, 2000), ..LineSelection::all() };
    assert_eq!(view.find_backlog(&tenant("a"), &LineSelection::all()), Some(start));
    assert_eq!(view.find_backlog(&tenant("a"), &narrow), None);
    assert_eq!(view.find_backlog(&tenant("b"), &LineSelection::all()), None);

    view.end_at(start + 4);
    assert_eq!(view.find_backlog(&tenant("a"), &LineSelection::all()), None);
    assert_eq!(lines_of_view(&view).len(), 15 * 20);
}

#[test]
fn what_the_flush_has_encoded_is_not_encoded_again() {
    let mut store = TestStore::new(small_settings());
    store.add_batches(34);
    let begun = store.head.part_tasks();
    store.encode();
    assert_eq!(begun.len(), 3);
    for task in begun {
        task.run().expect("does nothing");
    }
    store.tick(100);
    assert_eq!(store.reads.load(Ordering::Relaxed), 34);
}

#[test]
fn tasks_and_the_flush_on_several_threads_encode_each_batch_once() {
    let mut store = TestStore::new(small_settings());
    let lines = store.add_batches(84);
    let tasks = store.head.part_tasks();
    let frozen = store.head.freeze(store.next);
    let parts = std::thread::scope(|scope| {
        for task in tasks {
            scope.spawn(|| task.run().expect("encodes"));
        }
        frozen.encode().collect::<Result<Vec<_>, _>>().expect("encodes")
    });

    assert_eq!(store.reads.load(Ordering::Relaxed), 84);
    assert_eq!(lines_of(open(parts[0].clone()).pages(&LineSelection::all())), sorted(&lines));
    assert_eq!(lines_of_view(&store.head.view()), sorted(&lines));
}

#[test]
fn a_cancelled_search_stops_reading_although_nothing_matches() {
    let mut store = TestStore::new(small_settings());
    store.add_batches(34);
    let reads = store.reads.clone();
    let is_cancelled = Arc::new(move || reads.load(Ordering::Relaxed) >= 5);
    let view = store.head.view().with_control(ouro_logs::HeadReadControl { is_cancelled, give_way: Arc::new(|_| ()) });
    let absent = LineSelection { contains: vec!["absent".to_owned()], ..LineSelection::all() };

    let pages: Vec<_> = view.pages(&tenant("a"), &absent).collect();
    assert!(matches!(pages[..], [Err(ouro_logs::LogStoreError::Cancelled)]));
    assert_eq!(store.reads.load(Ordering::Relaxed), 5);
}

#[test]
fn a_query_encodes_pending_batches_once_and_the_full_row_group_replaces_that() {
    let mut store = TestStore::new(small_settings());
    store.add_batches(2);
    store.query(&LineSelection::all());
    assert_eq!(store.shape(), (0, 40), "too few lines for a part");
    store.add_batches(4);
    store.query(&LineSelection { range: TimeRange::new(100, 110), ..LineSelection::all() });
    assert_eq!(store.shape(), (0, 120), "the query needs too few of them");
    store.query(&LineSelection::all());
    store.query(&LineSelection::all());
    assert_eq!((store.shape(), store.reads.load(Ordering::Relaxed)), ((1, 0), 6));
    store.add_batches(4);
    store.query(&LineSelection::all());
    assert_eq!(store.shape(), (2, 0));
    store.add_batches(1);
    store.run_tasks();
    assert_eq!(store.shape(), (1, 20));
}

#[test]
fn only_a_query_that_parses_most_lines_encodes_those_of_a_busy_tenant() {
    let all = LineSelection::all();
    let counts = LineSelection { needs_lines: false, ..all.clone() };
    let search = LineSelection { contains: vec!["served".to_owned()], ..all.clone() };
    let third = LineSelection { range: TimeRange::new(0, 199), ..all.clone() };
    // The ticks after each batch, and after the last one.
    for (selection, between, after, parts) in [
        (&all, 0, 0, 1),
        (&counts, 0, 0, 0),
        (&search, 0, 0, 0),
        (&third, 0, 0, 0),
        (&counts, 1, 0, 1),
        (&search, 1, 0, 1),
        (&counts, 0, 3, 1),
    ] {
        let mut store = TestStore::new(small_settings());
        for _ in 0..6 {
            store.add_batches(1);
            (0..between).for_each(|_| store.head.tick());
        }
        (0..after).for_each(|_| store.head.tick());
        store.query(selection);
        assert_eq!(store.shape().0, parts, "{selection:?} {between} {after}");
    }
}

#[test]
fn pending_batches_are_encoded_only_if_they_are_read_or_their_tenant_pauses() {
    let steady = || {
        let mut store = TestStore::new(small_settings());
        for _ in 0..5 {
            store.add_batches(1);
            store.tick(4);
        }
        assert_eq!(store.reads.load(Ordering::Relaxed), 0);
        store
    };
    let read = steady();
    assert_eq!(read.shape(), (0, 100));
    read.tick(4);
    assert_eq!(read.shape(), (1, 0));
    let paused = steady();
    paused.tick(40);
    assert_eq!(paused.shape(), (1, 0));
    paused.encode();
    assert_eq!(paused.reads.load(Ordering::Relaxed), 5, "the flush takes that part too");
}

#[test]
fn a_full_pool_leaves_rows_as_lines() {
    let mut store = TestStore::with_pool(1);
    store.add_batches(34);
    store.head.part_tasks().remove(0).run().expect("fills the pool");
    store.query(&LineSelection::all());
    assert_eq!(store.shape(), (1, 24 * 20));
    assert_eq!(store.encode()[0].rows, 34 * 20);
}

#[test]
fn a_query_leaves_a_huge_batch_to_the_background() {
    let mut store = TestStore::new(LogStoreSettings::default());
    store.add("a", &[line("x", 1, &"a".repeat(9 << 20))]);
    store.add_batches(4);
    store.query(&LineSelection::all());
    assert_eq!(store.shape(), (1, 1));
}

#[test]
fn an_unreadable_batch_is_reported_once() {
    let store = TestStore::new(small_settings());
    let (header, payload) = batch("a", &[line("x", 1, &"long ".repeat(20_000))]);
    let lost = Arc::new(CountingPayload(Bytes::new(), Arc::default()));
    store.head.apply(1, &header, &payload, lost).expect("applies");
    assert!(store.head.view().encode_selected(&tenant("a"), &LineSelection::all()).is_err());
    store.query(&LineSelection::all());
    store.tick(100);
    assert_eq!(store.shape(), (0, 1));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn parts_and_lines_have_every_row_once(steps in prop::collection::vec(0..12usize, 1..24)) {
        let mut store = TestStore::new(small_settings());
        let mut lines = Vec::new();
        let mut flushed = Vec::new();
        for step in steps {
            let before = store.head.view();
            let known = lines.len();
            match step {
                0..=5 => lines.extend(store.add_batches(step + 1)),
                6 | 7 => store.query(&LineSelection::all()),
                8 => store.run_tasks(),
                9 => store.tick(50),
                10 => flushed.extend(store.encode()),
                _ => prop_assert_eq!(lines_of_view(&store.head.view()), sorted(&lines)),
            }
            prop_assert_eq!(before.max_rows(&tenant("a"), TimeRange::ALL), known as u64);
        }
        prop_assert_eq!(lines_of_view(&store.head.view()), sorted(&lines));
        flushed.extend(store.encode());
        let stored = flushed.into_iter().flat_map(|part| open(part).pages(&LineSelection::all()));
        prop_assert_eq!(lines_of(stored), sorted(&lines));
    }
}
