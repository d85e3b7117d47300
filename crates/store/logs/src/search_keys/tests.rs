//! The keys miss no part of a text, whichever names are bulk, and rule out what people search.

use super::*;
use crate::column::form::ValueForm;
use crate::selection::LineSelection;
use block::period_index::KeyQuery;
use bytes::Bytes;
use log_columns::{RequiredText, TextEnds};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use xxhash_rust::xxh3::xxh3_64_with_seed;

#[derive(Debug, Clone, Copy, PartialEq)]
enum SearchKind {
    Exact,
    AnyCase,
    Words,
    Label,
}
use SearchKind::{AnyCase, Exact, Label, Words};

/// The keys of the same texts for a period index, and the table of their row group.
struct BothScopes {
    period: Vec<u64>,
    table: Option<(Bytes, u32)>,
}

fn collect_with(max_suffixes: usize, add: impl Fn(&mut KeyCollector)) -> BothScopes {
    let [period, group] = [KeyScope::Period, KeyScope::RowGroup].map(|scope| {
        let mut collector = KeyCollector::new(scope, 0);
        collector.max_suffixes = max_suffixes;
        add(&mut collector);
        collector.finish().expect("few keys")
    });
    let table = encode_key_table(group).expect("encodes");
    BothScopes { period, table: table.map(|table| (table.bytes.into(), table.directory_len)) }
}

fn collect(text: &str, max_suffixes: usize) -> BothScopes {
    collect_with(max_suffixes, |collector| collector.add_text(text.as_bytes(), Stripes::ALL))
}

fn meets(query: &KeyQuery, own: &[u64]) -> bool {
    match query {
        KeyQuery::Range { keys, bits } => own.iter().any(|key| keys.contains(key) && key & bits == *bits),
        KeyQuery::All(parts) => parts.iter().all(|part| meets(part, own)),
        KeyQuery::Any(parts) => parts.iter().any(|part| meets(part, own)),
    }
}

fn new_query(text: &str, kind: SearchKind, scope: KeyScope) -> Option<KeyQuery> {
    let mut selection = LineSelection::all();
    if kind == Exact {
        selection.contains.push(text.to_owned());
    }
    let ends = match kind {
        Exact | AnyCase => TextEnds::Open,
        Words => TextEnds::Words,
        Label => TextEnds::Value,
    };
    query_for_text(&RequiredText { text: text.to_owned(), ends, may_be_in_stream: kind == Label }, &selection, scope)
}

fn may_have(keys: &BothScopes, text: &str, kind: SearchKind) -> bool {
    new_query(text, kind, KeyScope::Period).is_none_or(|query| meets(&query, &keys.period))
}

fn stripes_with(keys: &BothScopes, text: &str, kind: SearchKind) -> Stripes {
    let (Some(query), Some((bytes, directory_len))) = (new_query(text, kind, KeyScope::RowGroup), &keys.table) else {
        return Stripes::ALL;
    };
    let read = |range: std::ops::Range<u64>| Ok(bytes.slice(range.start as usize..range.end as usize));
    let mut table = KeyTable::open(*directory_len, read).expect("opens");
    let mut find = |query: &KeyQuery| table.find_stripes(query, Stripes::ALL).expect("reads");
    if find(&KeyQuery::key(HAS_ALL_SYLLABLES)) == Stripes::NONE {
        return find(&query);
    }
    let required = RequiredText { text: text.to_owned(), ends: TextEnds::Open, may_be_in_stream: false };
    find(&KeyQuery::All(query_for_syllables(&required).into_iter().chain([query]).collect()))
}

fn both_may_have(keys: &BothScopes, text: &str, kind: SearchKind) -> bool {
    may_have(keys, text, kind) && stripes_with(keys, text, kind) == Stripes::ALL
}

/// Replaces `#` with a decimal digit, `%` with a hexadecimal one, and `*` with one of base62.
fn fill_in(form: &str, seed: u64) -> String {
    const DIGITS: &[u8] = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    let digit = |at: usize, base| char::from(DIGITS[(xxh3_64_with_seed(&at.to_le_bytes(), seed) % base) as usize]);
    let replace = |(at, letter)| match letter {
        '#' => digit(at, 10),
        '%' => digit(at, 16),
        '*' => digit(at, 62),
        _ => letter,
    };
    form.char_indices().map(replace).collect()
}

const UUID: &str = "%%%%%%%%-%%%%-4%%%-8%%%-%%%%%%%%%%%%";
const LINES: usize = 500;

fn collect_lines(form: &str) -> BothScopes {
    collect(&Vec::from_iter((0..LINES as u64).map(|seed| fill_in(form, seed))).join("\n"), 1 << 14)
}

#[test]
fn an_id_has_few_keys_and_rules_out_other_row_groups() {
    let digest = "%".repeat(60);
    for (form, beside, kind, max_keys) in [
        (UUID, "10:00:00.#########Z", AnyCase, 2),
        ("%%%%%%%%-%%%%-11ee-8000-0242ac120002", "", AnyCase, 2),
        ("%%%%%%%%%%%%", UUID, AnyCase, 3),
        ("=%%%%%%%%%%%%,", &digest, AnyCase, 7),
        (&digest[..16], &digest[..32], Label, 2),
        (&digest[..32], &digest, AnyCase, 7),
        (&digest, "", AnyCase, 6),
        ("req_**********************", &digest, AnyCase, 7),
        ("##################", UUID, AnyCase, 3),
        ("order-#######", UUID, AnyCase, 3),
        ("1#.1##.1##.1#", "", AnyCase, 2),
        ("[1######]", &digest, AnyCase, 7),
        ("1#######", UUID, Words, 3),
        ("#.#.1###", &digest, AnyCase, 7),
    ] {
        let keys = collect_lines(&format!("{form} {beside}"));
        assert!(keys.period.len() <= max_keys * LINES + 100, "{form}: {}", keys.period.len());
        assert!((0..20).all(|seed| both_may_have(&keys, &fill_in(form, seed), kind)), "{form}");
        assert!(!(1000..1020).any(|seed| may_have(&keys, &fill_in(form, seed), kind)), "{form}");
    }
}

#[test]
fn a_rare_name_is_ruled_out_although_its_grams_and_words_are_there() {
    let names = "/django-rest/ /rest-utils/ /flask-login/ /requests/ /questsx/ /google-cloud-storage/";
    for (id, kind) in [(UUID, AnyCase), ("**********************", Exact)] {
        let keys = collect_lines(&format!("{names} {id}"));
        for rare in ["django-login", "django-rest-utils", "requestsx", "request/", "/equests", "google-cloud-storagx"] {
            assert!(!may_have(&keys, rare, kind), "{rare} beside {id}");
        }
    }
}

#[test]
fn a_word_in_any_case_is_ruled_out_beside_ids_of_all_letters() {
    let ids = Vec::from_iter((0..LINES as u64).map(|seed| fill_in("************************", seed))).join(" ");
    let keys = collect(&format!("{ids} 3fDULcinEAx9Qz7Lm2Vb8Rt1"), 0);
    for absent in ["quixote", "Sancho", "rocinante"] {
        assert_eq!(stripes_with(&keys, absent, AnyCase), Stripes::NONE, "{absent}");
    }
    assert_eq!(stripes_with(&keys, "dulcinea", AnyCase), Stripes::ALL);

    let words = Vec::from_iter((0..2000).map(|number| format!("dulcineadeltoboso{number}"))).join(" ");
    assert_eq!(stripes_with(&collect(&format!("{words} {ids} elquixote1"), 0), "quixote", AnyCase), Stripes::ALL);
}

#[test]
fn a_name_is_ruled_out_although_many_have_its_beginning_and_one_its_end() {
    let name = |seed| fill_in("parseutils-######", seed);
    let ends = (1000..1040).map(|seed| name(seed).replace("parseu", "len"));
    let keys = collect(&Vec::from_iter((0..500).map(name).chain(ends)).join(" "), usize::MAX);
    let kept = (1000..1040).filter(|seed| may_have(&keys, &name(*seed), Exact)).count();
    assert!(kept <= 4, "{kept}");
}

#[test]
fn versions_add_no_names() {
    let suffixes = |form| Vec::from_iter(collect_lines(form).period.into_iter().filter(|key| *key >= 1 << 58));
    assert_eq!(suffixes("/requests-##.#.tar.gz"), suffixes("requests"));
}

#[test]
fn a_search_leaves_only_its_stripe() {
    let cases = [
        ("java.lang.OutOfMemoryError", "ofmemoryERR"),
        ("from 203.0.113.177:443", "3.0.113."),
        ("id=xFA54E93B-85F4-4F0D-8E46-45530F6A2392", "fa54e93b-85f4-4f0d-8e46-45530f6a2392"),
        ("00-4bf92f3577b34da6a3ce929d0e0e4736-01", "4bf92f3577b34da6a3ce929d0e0e4736"),
        ("GET /simple/qz/", "/QZ/"),
        ("worker[17] has tools-0.0.1337.tar.gz", "0.0.1337"),
        ("«Ошибка» соединения", "ОШИБКА"),
        (r"M\u00fcnchhausen", "Münchhausen"),
    ];
    let keys = collect_with(usize::MAX, |collector| {
        for (stripe, (text, _)) in cases.into_iter().enumerate() {
            collector.add_text(text.as_bytes(), Stripes(1 << stripe));
        }
    });
    for (stripe, (_, search)) in cases.into_iter().enumerate() {
        assert_eq!(stripes_with(&keys, search, AnyCase), Stripes(1 << stripe), "{search}");
    }
    for absent in ["reqeusts", "/qy/", "[18]", " 0.0.1338 ", " 203.0.112."] {
        assert_eq!(stripes_with(&keys, absent, AnyCase), Stripes::NONE, "{absent}");
        assert!(!may_have(&keys, absent, AnyCase), "{absent}");
    }
    assert_eq!([17, 1].map(|number| stripes_with(&keys, &number.to_string(), Words)), [Stripes(1 << 5), Stripes::NONE]);
}

#[test]
fn short_tokens_keep_each_of_their_stripes() {
    let stripe_of = |number: usize| Stripes(1 << (number * 7 % 11 % 8));
    let keys = collect_with(usize::MAX, |collector| {
        for number in 0..2000 {
            collector.add_text(number.to_string().as_bytes(), stripe_of(number));
        }
    });
    for number in 0..2000 {
        let found = stripes_with(&keys, &number.to_string(), Words);
        assert_eq!(found.union(stripe_of(number)), found, "{number}");
    }
}

#[test]
fn a_repeated_line_is_in_all_its_stripes_and_has_the_keys_of_short_texts() {
    let lines = [r#"{"os":{"name":"Ubuntu 22.04.1""#, r"M\u00fcnchhausen\", "quixote", &"long ".repeat(60)];
    let keys = collect_with(usize::MAX, |collector| {
        for stripes in [0b1, 0b100, 0b101, 0b10_0001] {
            collector.add_text(lines.join("\n").as_bytes(), Stripes(stripes));
        }
    });
    for search in ["ubuntu", "22.04.1", "Münchhausen", "quixote"] {
        assert_eq!(stripes_with(&keys, search, AnyCase), Stripes(0b10_0101), "{search}");
    }
    assert_eq!(keys.period, collect(&lines.join(" ").replacen("long ", "", 59), usize::MAX).period);
}

#[test]
fn values_of_parsers_and_unindexed_row_groups_are_kept() {
    for max_suffixes in [0, usize::MAX] {
        let keys = collect(r#""M\u00fcnchhausen""#, max_suffixes);
        assert!(may_have(&keys, "Münchhausen", Label));
        let keys = collect(r#""a\b3fa9c1e07b52\/x""#, max_suffixes);
        assert!(may_have(&keys, "a\u{8}3fa9c1e07b52/x", Label));
        assert!(may_have(&collect("first\u{fffd}second", max_suffixes), "first second", Label));
    }

    let mut collector = KeyCollector::new(KeyScope::Period, 0);
    collector.max_keys = 1;
    collector.add_text(b"first second third", Stripes::ALL);
    assert_eq!(collector.finish(), None);
    let query = period_query(&LineSelection { contains: vec!["fourth".to_owned()], ..LineSelection::all() });
    assert!(meets(&query.expect("has keys"), &[UNINDEXED]));
}

const TEXTS: &str = "([a-hK-Mé\u{212a}İȺ東«]{1,9}|[a-z]{4,24}|[0-9a-f]{6,70}|[0-9]{3,22}[ams]{0,2}|[a-zA-Z0-9]{12,40}\
    |([0-9]{1,4}\\.){2,5}|[0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}|[ \n./]|[0-9]\\.[0-9]{0,4}|[ _-]|[_-][0-9]{0,3}|\\\\u0041){1,7}";

/// Returns a part of a text that the keys miss.
fn find_missed_part(keys: &BothScopes, text: &str) -> Option<(String, SearchKind)> {
    let letters: Vec<char> = text.chars().collect();
    let has = |at: usize, test: fn(char) -> bool| letters.get(at).copied().is_some_and(test);
    let is_joint = |at: usize| {
        let is_digit = |at| has(at, |letter| letter.is_ascii_digit());
        has(at, |letter| letter == '.') && is_digit(at.wrapping_sub(1)) && is_digit(at.wrapping_add(1))
    };
    let is_boundary = |at: usize| {
        let is_in_word = has(at.wrapping_sub(1), char::is_alphanumeric) && has(at, char::is_alphanumeric);
        !is_in_word && !is_joint(at) && !is_joint(at.wrapping_sub(1))
    };

    for start in 0..letters.len() {
        let mut ends =
            [1, 2, 4, 5, 6, 8, 10, 12, 14, 21, 32, 37, 999].map(|len| letters.len().min(start + len)).to_vec();
        ends.extend((start + 1..letters.len()).filter(|end| is_boundary(*end)).take(3));
        ends.dedup();
        for end in ends {
            let part = String::from_iter(&letters[start..end]);
            let kind = match is_boundary(start) && is_boundary(end) {
                true if has(end, |letter| letter == '-') => Words,
                true => Label,
                false => AnyCase,
            };
            for (part, kind) in [(part.to_ascii_uppercase(), kind), (part, Exact)] {
                if !both_may_have(keys, &part, kind) {
                    return Some((part, kind));
                }
            }
        }
    }
    None
}

const TYPED_VALUES: &str = "-?[1-9][0-9]{0,12}|[0-9]{1,3}\\.[0-9]{1,7}|[0-9a-f]{12}|[0-9a-f]{32}\
    |[0-9a]{8}(-[0-9a]{4}){4}[0-9a-f]{8}|(1[0-9]{0,2}\\.){3}[1-9](:[1-9][0-9]{1,4})?\
    |2026-02-1[12][T ]23:59:5[89]([.,]([0-9]{1,2}|[0-9]{2}0|[0-9]{6}|[0-9]{9}))?(Z|\\+00:00)?";

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_part_of_a_text_is_missed(text in TEXTS, max_suffixes in prop_oneof![Just(0), 0..400usize, Just(usize::MAX)]) {
        prop_assert_eq!(find_missed_part(&collect(&text, max_suffixes), &text), None);
    }

    #[test]
    fn no_part_of_a_typed_value_is_missed(text in TYPED_VALUES, suffix in "|ms", step in 1..30i64) {
        for form in ValueForm::candidates(text.as_bytes()) {
            let keys = collect_with(usize::MAX, |collector| {
                let mut keys = TypedKeys::new(collector, form, b"", suffix.as_bytes());
                if let Some(id) = form.parse_id(text.as_bytes()) {
                    keys.add_id(id, Stripes::ALL);
                } else if let Some([first, second]) = form.parse(text.as_bytes()) {
                    // A neighbour comes first, which mostly has the same second.
                    keys.add_numbers([first + step, second], Stripes::ALL);
                    keys.add_numbers([first, second], Stripes::ALL);
                    if form == ValueForm::Int {
                        keys.add_numbers([first * 100, second], Stripes::ALL);
                    }
                }
                keys.finish();
            });
            for around in ["", "\"", "."] {
                prop_assert_eq!(find_missed_part(&keys, &format!("{around}{text}{suffix}{around}")), None, "{:?}", form);
            }
        }
    }
}
