//! Parses arbitrary text as a pattern of paths, and matches its second line against it.

use agent_sources::logs::files::parsers::PathGlob;
use std::path::Path;

pub const SEEDS: &[&[u8]] = &[b"/var/**/{a,b}*.log\n/var/log/a1.log"];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let (pattern, path) = text.split_once('\n').unwrap_or((text, text));
    if let Ok(glob) = PathGlob::parse(pattern) {
        // Real paths have few components, and each `**` multiplies the work by their number.
        glob.is_match(Path::new(&path[..path.floor_char_boundary(100)]));
    }
}
