//! Reads the positions that Promtail or Alloy has saved.

use settings::yaml::{self, YamlLimits, YamlNode};
use std::io;
use std::path::Path;

/// Returns paths with offsets, and the names of cursors with their values. Alloy has a path once for each set of labels.
pub fn read_foreign_positions(path: &Path) -> io::Result<Vec<(String, String)>> {
    let root = yaml::parse(&std::fs::read_to_string(path)?, YamlLimits::FILE).map_err(io::Error::other)?;
    let positions = match root.get("positions") {
        None if root.text.is_empty() && root.entries().is_empty() => return Ok(Vec::new()),
        Some(positions) if positions.is_null() || !positions.is_scalar() => positions,
        _ => return Err(io::Error::other("expected the section `positions`")),
    };

    let entry = |(key, value): &(YamlNode, YamlNode)| (key.get("path").unwrap_or(key).text.clone(), value.text.clone());
    Ok(positions.entries().iter().map(entry).collect())
}
