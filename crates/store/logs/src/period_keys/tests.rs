//! The keys miss no part of a text, whichever names are bulk, and rule out what people search.

use super::collector::KeyCollector;
use super::*;
use crate::selection::LineSelection;
use block::period_index::KeyQuery;
use log_columns::{RequiredText, TextCondition};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

#[derive(Debug, Clone, Copy, PartialEq)]
enum SearchKind {
    Exact,
    AnyCase,
    Label,
}
use SearchKind::{AnyCase, Exact, Label};

fn collect(text: &str, max_suffixes: usize) -> Vec<u64> {
    let mut collector = KeyCollector::new(max_suffixes);
    collector.add_text(text);
    collector.finish()
}

fn meets(query: &KeyQuery, own: &[u64]) -> bool {
    match query {
        KeyQuery::Range { keys, bits } => own.iter().any(|key| keys.contains(key) && key & bits == *bits),
        KeyQuery::All(parts) => parts.iter().all(|part| meets(part, own)),
        KeyQuery::Any(parts) => parts.iter().any(|part| meets(part, own)),
    }
}

fn may_have(keys: &[u64], text: &str, kind: SearchKind) -> bool {
    let mut selection = LineSelection::all();
    let required = RequiredText { text: text.to_owned(), is_whole: kind == Label, may_be_in_stream: kind == Label };
    selection.hints.condition = Some(Arc::new(TextCondition::Has(required)));
    selection.contains.extend((kind == Exact).then(|| text.to_owned()));
    period_query(&selection).is_none_or(|query| meets(&query, keys))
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

fn collect_lines(form: &str) -> Vec<u64> {
    collect(&Vec::from_iter((0..LINES as u64).map(|seed| fill_in(form, seed))).join("\n"), 1 << 14)
}

#[test]
fn an_id_has_few_keys_and_rules_out_other_row_groups() {
    let digest = "%".repeat(60);
    for (form, beside, kind, max_keys) in [
        (UUID, "10:00:00.#########Z ########", AnyCase, 1),
        ("%%%%%%%%-%%%%-11ee-8000-0242ac120002", "", AnyCase, 2),
        ("%%%%%%%%%%%%", UUID, AnyCase, 2),
        ("=%%%%%%%%%%%%,", &digest, AnyCase, 6),
        (&digest[..16], &digest[..32], Label, 2),
        (&digest[..32], &digest, AnyCase, 6),
        (&digest, "", AnyCase, 5),
        ("req_**********************", &digest, AnyCase, 6),
        ("##################", UUID, AnyCase, 2),
        ("order-#######", UUID, AnyCase, 3),
        ("1#.1##.1##.1#", "", AnyCase, 1),
    ] {
        let keys = collect_lines(&format!("{form} {beside}"));
        assert!(keys.len() <= max_keys * LINES + 100, "{form}: {}", keys.len());
        assert!((0..20).all(|seed| may_have(&keys, &fill_in(form, seed), kind)), "{form}");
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
fn a_name_is_ruled_out_although_many_have_its_beginning_and_one_its_end() {
    let name = |seed| fill_in("parseutils-######", seed);
    let ends = (1000..1040).map(|seed| name(seed).replace("parseu", "len"));
    let keys = collect(&Vec::from_iter((0..500).map(name).chain(ends)).join(" "), usize::MAX);
    let kept = (1000..1040).filter(|seed| may_have(&keys, &name(*seed), Exact)).count();
    assert!(kept <= 4, "{kept}");
}

#[test]
fn versions_add_no_names() {
    assert_eq!(collect_lines("/requests-##.#.tar.gz"), collect_lines("requests"));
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

    let mut collector = KeyCollector::new(0);
    collector.max_id_keys = 1;
    ["first second third", "fourth"].into_iter().for_each(|text| collector.add_text(text));
    let keys = collector.finish();
    assert!(keys.len() == 1 && may_have(&keys, "fourth", Exact));
}

const TEXTS: &str = "([a-hK-Mé\u{212a}İȺ東]{1,9}|[a-z]{4,24}|[0-9a-f]{6,70}|[0-9]{3,22}[ams]{0,2}|[a-zA-Z0-9]{12,40}\
    |([0-9]{1,4}\\.){2,5}|[0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}|[ \n./]|[ _-]|[_-][0-9]{0,3}|\\\\u0041){1,7}";

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_part_of_a_text_is_missed(text in TEXTS, max_suffixes in prop_oneof![Just(0), 0..400usize, Just(usize::MAX)]) {
        let keys = collect(&text, max_suffixes);
        let letters: Vec<char> = text.chars().collect();
        let is_boundary = |at: usize| letters.get(at).is_none_or(|letter| !letter.is_alphanumeric() && *letter != '-');
        for start in 0..letters.len() {
            let mut ends = [2, 5, 8, 10, 12, 14, 21, 32, 37, 999].map(|len| letters.len().min(start + len)).to_vec();
            ends.dedup();
            for end in ends {
                let part = String::from_iter(&letters[start..end]);
                let kind = if is_boundary(start.wrapping_sub(1)) && is_boundary(end) { Label } else { AnyCase };
                prop_assert!(may_have(&keys, &part, Exact), "{part}");
                prop_assert!(may_have(&keys, &part.to_ascii_uppercase(), kind), "{part}");
            }
        }
    }
}
