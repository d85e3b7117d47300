//! A search reads little of a table of keys, and checks what it reads.

use super::*;
use std::sync::atomic::AtomicBool;

const SEARCH_SECTION: u8 = 8;
const LINES: u64 = 40_000;

/// Counts the bytes that are read of these tables, and can damage them.
struct WatchedFilters {
    sections: MemorySections,
    read_bytes: AtomicUsize,
    is_damaged: AtomicBool,
}

impl PartSections for WatchedFilters {
    fn read(&self, kind: u8, range: Range<u64>) -> Result<Bytes, block::BlockError> {
        let mut bytes = self.sections.read(kind, range)?.to_vec();
        if kind == SEARCH_SECTION {
            self.read_bytes.fetch_add(bytes.len(), Ordering::Relaxed);
            bytes[0] ^= u8::from(self.is_damaged.load(Ordering::Relaxed));
        }
        Ok(bytes.into())
    }

    fn len(&self, kind: u8) -> Option<u64> {
        self.sections.len(kind)
    }

    fn read_size(&self) -> u64 {
        self.sections.read_size()
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn PartSections> {
        self
    }
}

fn request_id(number: u64) -> String {
    format!("{:08x}-ba90-483a-a3a9-{number:012x}", number * 7919)
}

#[test]
fn searches_read_checked_pages_of_a_table() {
    let mut store = TestStore::new(LogStoreSettings::default());
    store.add("a", &(0..LINES).map(|number| line("x", number as i64, &request_id(number))).collect::<Vec<_>>());
    let sections = MemorySections(store.encode().remove(0).sections);
    let watched = Arc::new(WatchedFilters { sections, read_bytes: 0.into(), is_damaged: false.into() });
    let reader = LogPartReader::open(watched.clone()).expect("opens");
    let search = |number| reader.pages(&LineSelection { contains: vec![request_id(number)], ..LineSelection::all() });

    let whole = watched.len(SEARCH_SECTION).expect("has keys") as usize;
    for number in (0..2 * LINES).step_by(1009) {
        assert_eq!(lines_of(search(number)).len(), usize::from(number < LINES), "{number}");
        assert!(watched.read_bytes.swap(0, Ordering::Relaxed) < whole / 4, "{number}");
    }
    watched.is_damaged.store(true, Ordering::Relaxed);
    assert!(search(1).next().is_some_and(|page| page.is_err()));
}
