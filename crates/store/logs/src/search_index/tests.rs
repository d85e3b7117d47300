//! The index misses no part of a text, and rules out what people search.

use super::*;
use crate::error::LogStoreError;
use block::codecs::fuse::FilterLayout;
use log_columns::{RequiredText, TextCondition};
use proptest::prelude::*;

struct TestIndex(Vec<u8>, IndexContents);

impl IndexAccess for TestIndex {
    fn contents(&self) -> IndexContents {
        self.1
    }

    fn may_have_key(&mut self, key: u64) -> Result<bool, LogStoreError> {
        Ok(FilterLayout::new(&self.0).expect("a filter").probe(key).matches(&self.0, 0))
    }

    fn keep_pages_with_id(&mut self, _: u128, _: &mut [bool]) -> Result<(), LogStoreError> {
        unreachable!("there is no pool")
    }

    fn is_in_streams(&self, _: &str) -> bool {
        false
    }
}

/// Each text is one page.
fn pages_with(texts: &[&str], search: &str) -> Vec<usize> {
    let mut builder = SearchIndexBuilder::new(texts.len());
    builder.add_text(b"template", None);
    texts.iter().enumerate().for_each(|(page, text)| builder.add_text(text.as_bytes(), Some(page)));
    let (filter, contents) = builder.finish().expect("has keys");

    let mut pages = vec![true; texts.len()];
    let required = RequiredText { text: search.into(), is_whole: false, may_be_in_stream: false };
    if let Some(test) = KeyTest::new(&TextCondition::Has(required)) {
        test.keep_pages(&mut TestIndex(filter, contents), &mut pages).expect("in memory");
    }
    (0..texts.len()).filter(|page| pages[*page]).collect()
}

#[test]
fn a_search_leaves_only_its_page() {
    let cases = [
        ("java.lang.OutOfMemoryError", "ofmemoryERR"),
        ("from 203.0.113.177:443", "3.0.113.17"),
        ("id=xFA54E93B-85F4-4F0D-8E46-45530F6A2392", "fa54e93b-85f4-4f0d-8e46-45530f6a2392"),
        ("00-4bf92f3577b34da6a3ce929d0e0e4736-01", "4bf92f3577b34da6a3ce929d0e0e4736"),
        ("commit 9fceb02d0ae598e95dc970b74767f19372d61af8", "9fceb02d0ae598e95dc970b74767f19372d61af8"),
        ("req_MZXW6YTBOI2GK3TUNFXGKZLT", "W6YTBOI2GK3TUN"),
        ("Ошибка соединения", "ОШИБКА"),
        (r"M\u00fcnchhausen", "Münchhausen"),
    ];
    let texts = cases.map(|(text, _)| text);
    for (page, (_, search)) in cases.into_iter().enumerate() {
        assert_eq!(pages_with(&texts, search), [page], "{search}");
    }
    assert_eq!(pages_with(&texts, "reqeusts"), [0; 0]);
}

#[test]
fn short_ids_are_looked_up_unless_a_longer_word_may_have_them() {
    let texts = ["[task 3fa9c1e07b52]", "order ORD4821337 took 1234567890ms", "at 10:00:00.029730153Z", "no000003"];
    for (search, pages) in
        [("3fa9c1e07b52", &[0][..]), ("ord4821337", &[1]), ("no000004", &[]), ("3fa9c1e", &[0, 1, 2, 3])]
    {
        assert_eq!(pages_with(&texts, search), pages, "{search}");
    }
}

const TEXTS: &str = "([a-hK-Mé\u{212a}İΣ]{1,9}|[0-9a-f]{14,40}|[0-9]{15,34}|[a-z0-9]{12,24}|[0-9]{3,9}[ams]{0,3}|([0-9]{1,4}\\.){2,5}\
    |[0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}|[ \n.-]|\\\\u0041){1,5}";

proptest! {
    #[test]
    fn no_part_of_a_text_is_missed(text in TEXTS, cuts in prop::collection::vec((0..60usize, prop_oneof![6..16usize, 1..70usize]), 12)) {
        for (start, len) in cuts {
            let part: String = text.chars().skip(start).take(len).collect();
            prop_assert!(pages_with(&["other", &text], &part.to_ascii_uppercase()).contains(&1), "{part}");
        }
    }
}
