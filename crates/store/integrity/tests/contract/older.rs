//! Objects of older versions can be read.

use block::SegmentReader;
use block::period_index::PeriodIndex;
use logs::{LineSelection, LogPartReader};
use model::{LogPage, Signal, TenantId};
use ouro_integrity::{LoadedObject, verify_object};

/// 400 lines in two streams, 50 ms apart.
const VERSION_3: &[u8] = include_bytes!("logs-version-3.seg");
const VERSION_4: &[u8] = include_bytes!("logs-version-4.seg");
const FIRST_TIME: i64 = 1_800_000_000_000_000_000;

fn test_object(data: &'static [u8]) -> LoadedObject {
    LoadedObject { name: "segment".to_owned(), data: data.into() }
}

fn mix_bits(n: u64) -> u64 {
    let n = (n + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let n = (n ^ n >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let n = (n ^ n >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    n ^ n >> 31
}

fn test_line(n: u64) -> String {
    let a = mix_bits(2 * n);
    let b = mix_bits(2 * n + 1);
    let head = (a >> 32, a >> 16 & 0xffff, a & 0xfff);
    let tail = (b >> 52, b & 0xffff_ffff_ffff);
    let id = format!("{:08x}-{:04x}-4{:03x}-8{:03x}-{:012x}", head.0, head.1, head.2, tail.0, tail.1);
    format!(r#"{{"id":"{id}","n":{},"path":"/p/{}"}}"#, n * n, n % 7)
}

#[test]
fn logs_of_version_3_are_read() {
    check(VERSION_3);
}

#[test]
fn logs_of_version_4_are_read() {
    check(VERSION_4);
}

#[test]
fn older_logs_get_a_period_index() {
    let kinds = builtin_signals::default_registry().get(Signal::Logs).expect("a signal").derived_kinds();
    let kind = kinds.iter().find(|kind| kind.profile().name == logs::LOG_INDEX_KIND).expect("a kind");
    let parts = [VERSION_3, VERSION_4].map(|data| {
        SegmentReader::open(test_object(data)).expect("opens").tenant_sections(&TenantId::anonymous()).expect("there")
    });
    let mut bytes = Vec::new();
    kind.build(&mut parts.iter().cloned().map(Ok), &[], &std::env::temp_dir(), &mut bytes).expect("builds");
    let index = PeriodIndex::from_bytes(bytes.into()).expect("opens");
    let readers = parts.map(|part| LogPartReader::open(part).expect("opens"));

    for n in (0..500).step_by(7) {
        let selection = LineSelection { contains: vec![test_line(n)[7..43].to_owned()], ..LineSelection::all() };
        let found = index.find_groups(&logs::period_query(&selection).expect("keys"), &[true; 2]).expect("reads");
        for (reader, flags) in readers.iter().zip(found) {
            let groups: Vec<u32> = (0..flags.len() as u32).filter(|group| flags[*group as usize]).collect();
            let rows: usize =
                reader.with_groups(&groups).pages(&selection).map(|page| page.expect("reads").len()).sum();
            assert_eq!([groups.len(), rows], [usize::from(n < 400); 2], "line {n}");
        }
    }
}

fn check(data: &'static [u8]) {
    assert_eq!(verify_object(test_object(data), None, &builtin_signals::default_registry()).expect("whole").rows, 400);
    let sections =
        SegmentReader::open(test_object(data)).expect("opens").tenant_sections(&TenantId::anonymous()).expect("there");
    let reader = LogPartReader::open(sections).expect("opens");
    let read = |selection: &LineSelection| -> Vec<(i64, String)> {
        let pages: Vec<LogPage> = reader.pages(selection).collect::<Result<_, _>>().expect("reads");
        let rows =
            |page: &LogPage| (0..page.len()).map(|n| (page.times[n], page.line(n).to_owned())).collect::<Vec<_>>();
        pages.iter().flat_map(rows).collect()
    };
    let all: Vec<(i64, String)> = (0..400).map(|n| (FIRST_TIME + 50_000_000 * n as i64, test_line(n))).collect();
    assert_eq!(read(&LineSelection::all()), all);
    let id = all[77].1[7..43].to_owned();
    assert_eq!(read(&LineSelection { contains: vec![id], ..LineSelection::all() }), [all[77].clone()]);
}
