//! Reads the positions that Promtail or Alloy has saved.

use settings::yaml::{self, YamlLimits, YamlNode};
use std::io;
use std::path::Path;

pub struct ForeignPosition {
    /// A path, or the name of a cursor.
    pub name: String,
    /// Such as `{job="app"}`. Alloy has a name once for each label set that it ever had. `None` for Promtail.
    pub labels: Option<String>,
    pub value: String,
}

pub fn read_foreign_positions(path: &Path) -> io::Result<Vec<ForeignPosition>> {
    let root = yaml::parse(&std::fs::read_to_string(path)?, YamlLimits::FILE).map_err(io::Error::other)?;
    let positions = match root.get("positions") {
        None if root.text.is_empty() && root.entries().is_empty() => return Ok(Vec::new()),
        Some(positions) if positions.is_null() || !positions.is_scalar() => positions,
        _ => return Err(io::Error::other("expected the section `positions`")),
    };

    let entry = |(key, value): &(YamlNode, YamlNode)| ForeignPosition {
        name: key.get("path").unwrap_or(key).text.clone(),
        labels: key.get("labels").map(|labels| labels.text.clone()),
        value: value.text.clone(),
    };
    Ok(positions.entries().iter().map(entry).collect())
}
