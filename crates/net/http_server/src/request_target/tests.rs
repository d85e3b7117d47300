//! Scans requests in parts of any size. Only targets may change.

use super::*;
use proptest::collection::vec;
use proptest::prelude::*;

/// What hyper reads if `bytes` arrive in parts that end at `cuts`.
fn encoded(bytes: &[u8], cuts: &[usize]) -> Vec<u8> {
    let mut scanner = TargetScanner::default();
    let mut out = Vec::new();
    let mut from = 0;
    let mut ends: Vec<usize> = cuts.iter().map(|cut| cut % (bytes.len() + 1)).chain([bytes.len()]).collect();
    ends.sort_unstable();
    for end in ends {
        let piece = &bytes[from..end];
        let first = scanner.next_to_encode(piece).unwrap_or(piece.len());
        out.extend_from_slice(&piece[..first]);
        encode_from(&mut scanner, &piece[first..], &mut out);
        from = end;
    }
    out
}

fn check(given: &str, want: &str, phase: RequestPhase) {
    assert_eq!(String::from_utf8_lossy(&encoded(given.as_bytes(), &[])), want);
    let mut scanner = TargetScanner::default();
    let mut rest = given.as_bytes();
    while let Some(at) = scanner.next_to_encode(rest) {
        rest = &rest[at + 1..];
    }
    assert_eq!(scanner.phase(), phase, "{given:?}");
}

#[test]
fn targets_are_encoded_and_nothing_else() {
    let get = |target: &str| format!("GET {target} HTTP/1.1\r\nHost: \"<a>\"\r\n\r\n");
    for (target, want) in [
        ("/", "/"),
        (r#"/q?query={app="web"}"#, "/q?query={app=%22web%22}"),
        ("/q?query=up>0&a=<b>", "/q?query=up%3E0&a=%3Cb%3E"),
        ("/q?query={a=`b`}|~\\^[1m]", "/q?query={a=%60b%60}|~\\^[1m]"),
        ("/label/ä/values?x=€", "/label/%C3%A4/values?x=%E2%82%AC"),
        ("/q?query={a=\"#1\"}", "/q?query={a=%22%231%22}"),
        ("/q?a=%22%zz+", "/q?a=%22%zz+"),
        ("http://host:1/q?a=\"", "http://host:1/q?a=%22"),
    ] {
        check(&get(target), &get(want), RequestPhase::Between);
    }
}

#[test]
fn each_request_of_a_connection_is_found() {
    let sized = "POST /a?\" HTTP/1.1\r\ncontent-LENGTH:  9 \r\n\r\nGET /\"< a";
    let chunked = "POST /a?\" HTTP/1.1\r\nTransfer-Encoding: gzip, Chunked\r\nContent-Length: 3\r\n\r\n\
                   6;x=\"\r\nGET /\"\r\n0C\r\n\r\n\r\nGET /\"\r\n\r\n0\r\nTrailer: \"\r\n\r\n";
    let last = "\r\nGET /b?\" HTTP/1.1\r\n\r\n";
    let all = [sized, chunked, sized, last].concat();
    check(&all, &all.replace("?\" HTTP", "?%22 HTTP"), RequestPhase::Between);
}

#[test]
fn other_protocols_pass_unchanged() {
    for (given, phase) in [
        ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04 \"<\" GET /\" HTTP/1.1\r\n", RequestPhase::Opaque),
        ("GET /tail HTTP/1.1\r\nUpgrade: websocket\r\n\r\n\u{81}\u{85}GET /\"", RequestPhase::Opaque),
        ("\x16\x03\x01 \" \"", RequestPhase::Opaque),
        ("GET /\n\" \" ", RequestPhase::Opaque),
        ("POST / HTTP/1.1\r\nContent-Length: -1\r\n\r\nGET /\" ", RequestPhase::Opaque),
        ("POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nx\r\nGET /\" ", RequestPhase::Opaque),
        ("GET /a HTTP/1.1\r\nHost: x", RequestPhase::Head),
        ("POST /a HTTP/1.1\r\nContent-Length: 8\r\n\r\n\"", RequestPhase::Body),
    ] {
        check(given, given, phase);
    }
}

/// A request as sent, and as hyper should read it.
#[derive(Debug, Clone)]
struct ScannedRequest {
    sent: Vec<u8>,
    wanted: Vec<u8>,
}

/// Half of the bodies look like requests.
fn body() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![vec(any::<u8>(), 0..200), Just(b"GET /?\" HTTP/1.1\r\n\r\n".to_vec())]
}

fn exchange() -> impl Strategy<Value = ScannedRequest> {
    let target = "/[a-z{}|\\^\"<>`#ä€%=?&]{0,40}";
    let header = "X-[A-Za-z]{1,9}: [ -~]{0,300}";
    (target, vec(header, 0..4), body(), 1usize..90, any::<bool>()).prop_map(
        |(target, headers, body, chunk, is_chunked)| {
            let mut rest: Vec<u8> = headers.iter().flat_map(|header| format!("{header}\r\n").into_bytes()).collect();
            if is_chunked {
                rest.extend_from_slice(b"Transfer-Encoding: chunked\r\n\r\n");
                for chunk in body.chunks(chunk) {
                    rest.extend_from_slice(format!("{:x}\r\n", chunk.len()).as_bytes());
                    rest.extend_from_slice(chunk);
                    rest.extend_from_slice(b"\r\n");
                }
                rest.extend_from_slice(b"0\r\n\r\n");
            } else {
                rest.extend_from_slice(format!("Content-Length: {}\r\n\r\n", body.len()).as_bytes());
                rest.extend_from_slice(&body);
            }
            let with = |target: &str| [format!("POST {target} HTTP/1.1\r\n").as_bytes(), &rest].concat();
            let mut wanted = String::new();
            for char in target.chars() {
                match char {
                    '"' | '<' | '>' | '`' | '#' | '\u{80}'.. => {
                        let mut bytes = [0; 4];
                        wanted.extend(char.encode_utf8(&mut bytes).bytes().map(|byte| format!("%{byte:02X}")));
                    }
                    _ => wanted.push(char),
                }
            }
            ScannedRequest { sent: with(&target), wanted: with(&wanted) }
        },
    )
}

proptest! {
    #[test]
    fn pipelined_requests_are_read_in_any_pieces(all in vec(exchange(), 1..5), cuts in vec(any::<usize>(), 0..30)) {
        let sent: Vec<u8> = all.iter().flat_map(|one| one.sent.clone()).collect();
        let wanted: Vec<u8> = all.iter().flat_map(|one| one.wanted.clone()).collect();
        prop_assert_eq!(encoded(&sent, &cuts), wanted);
    }

    #[test]
    fn any_bytes_are_read_the_same_in_any_pieces(bytes in "(GET |POST |/|\"|<|#| |HTTP/1.1|\r\n|Content-Length: 3|Transfer-Encoding: chunked|[0-9]|\\PC){0,60}", cuts in vec(any::<usize>(), 0..9)) {
        prop_assert_eq!(encoded(bytes.as_bytes(), &cuts), encoded(bytes.as_bytes(), &[]));
    }

    /// hyper accepts every encoded target.
    #[test]
    fn encoded_targets_are_uris(target in vec((0x21u8..).prop_filter("DEL", |byte| *byte != 0x7f), 0..40)) {
        let sent = [b"GET /", &target[..], b" HTTP/1.1\r\n\r\n"].concat();
        let got = encoded(&sent, &[]);
        let target = &got[4..got.len() - 13];
        prop_assert!(http::Uri::try_from(target).is_ok(), "{:?}", String::from_utf8_lossy(target));
    }
}
