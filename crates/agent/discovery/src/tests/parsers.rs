//! The parsers of outside input, without a server.

use super::*;
use crate::parsers::{JsonSplitter, LogStreamDecoder, SplitObject, parse_target_groups};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const TIME: &str = "1970-01-01T00:00:01.000000000Z ";

fn split(splitter: &mut JsonSplitter, text: &str, chunk_bytes: usize) -> Vec<Value> {
    let mut objects = Vec::new();
    for mut chunk in text.as_bytes().chunks(chunk_bytes) {
        while let Some(SplitObject::Whole(json)) = splitter.next_object(&mut chunk).unwrap() {
            objects.push(serde_json::from_slice(&json).unwrap());
        }
    }
    objects
}

fn frame(output: u8, text: &str) -> Vec<u8> {
    [&[output, 0, 0, 0], &(text.len() as u32).to_be_bytes(), text.as_bytes()].concat()
}

/// Returns the length, `is_stderr` and `is_partial` of each message.
fn decode_log(has_tty: bool, bytes: &[u8], chunk_bytes: usize) -> Vec<(usize, bool, bool)> {
    let mut decoder = LogStreamDecoder::new(has_tty);
    let messages = bytes.chunks(chunk_bytes).flat_map(|chunk| decoder.decode(chunk).unwrap());
    messages.map(|message| (message.text.len(), message.is_stderr, message.is_partial)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn objects_are_split_wherever_the_chunks_end(
        texts in prop::collection::vec(r#"[\[\]{}"\\,é a]{0,8}"#, 0..5),
        chunk_bytes in 1..40_usize,
    ) {
        let items: Vec<Value> = texts.iter().map(|text| json!({text: [{"a": text}, [text]]})).collect();
        let mut splitter = JsonSplitter::for_list();
        prop_assert_eq!(&split(&mut splitter, &format!("{:#}", list(&items, 7)), chunk_bytes), &items);
        prop_assert_eq!(serde_json::from_slice::<Value>(splitter.envelope()).unwrap(), list(&[], 7));
        let stream: String = items.iter().map(|item| format!("{item}\n")).collect();
        prop_assert_eq!(split(&mut JsonSplitter::for_stream(), &stream, chunk_bytes), items);
    }

    #[test]
    fn no_input_panics(bytes in prop::collection::vec(prop::sample::select(&b"[]{}\"\\:, -a1\n\0\x01\x80\xc0"[..]), 0..60)) {
        for mut splitter in [JsonSplitter::for_list(), JsonSplitter::for_stream()] {
            let mut rest = &bytes[..];
            while let Ok(Some(_)) = splitter.next_object(&mut rest) {}
        }
        for flag in [true, false] {
            let _ = parse_target_groups(&bytes, flag);
            let _ = LogStreamDecoder::new(flag).decode(&bytes);
        }
    }
}

#[test]
fn long_lines_of_a_container_come_in_pieces() {
    let piece = format!("{TIME}{}", "x".repeat(16 << 10));
    let framed = [frame(1, &piece), frame(2, &format!("{TIME}\n")), frame(1, &format!("{TIME}end\n"))].concat();
    let raw = format!("{piece}{TIME}end\r\n");
    for chunk_bytes in [7, 100_000] {
        let expected = [(16 << 10, false, true), (0, true, false), (3, false, false)];
        assert_eq!(decode_log(false, &framed, chunk_bytes), expected);
        assert_eq!(decode_log(true, raw.as_bytes(), chunk_bytes), [expected[0], expected[2]]);
    }
}

#[test]
fn a_bad_log_stream_is_an_error() {
    let endless = [&[1, 0, 0, 0, 255, 0, 0, 0][..], &vec![b'x'; 2 << 20]].concat();
    for (bytes, part) in [(frame(1, "text\n"), "a time"), (frame(3, "corrupt"), "corrupt"), (endless, "1 MiB")] {
        assert!(LogStreamDecoder::new(false).decode(&bytes).unwrap_err().to_string().contains(part));
    }
}

#[test]
fn a_small_target_list_cannot_expand_without_bound() {
    let text = json!([{"targets": vec!["a"; 10_000], "labels": {"a": "x".repeat(10_000)}}]).to_string();
    assert!(parse_target_groups(text.as_bytes(), true).unwrap_err().to_string().contains("64 MiB"));
}
