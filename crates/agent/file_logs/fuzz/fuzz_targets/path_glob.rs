//! Parses arbitrary text as a pattern of paths, and matches its second line against it.
#![no_main]

use file_logs::parsers::PathGlob;
use libfuzzer_sys::fuzz_target;
use std::path::Path;

fuzz_target!(|text: &str| {
    let (pattern, path) = text.split_once('\n').unwrap_or((text, text));
    if let Ok(glob) = PathGlob::parse(pattern) {
        // Real paths have few components, and each `**` multiplies the work by their number.
        glob.is_match(Path::new(&path[..path.floor_char_boundary(100)]));
    }
});
