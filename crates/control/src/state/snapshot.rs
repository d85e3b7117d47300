//! A snapshot is a JSON object with the feature version and a key for each part. A large one is a Zstandard frame.

use crate::state::any_part::AnyPart;
use crate::state::change_page::ZSTD_LEVEL;
use crate::state::error::ControlStateError;
use crate::state::feature_version::FeatureVersion;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::io::Write;

const VERSION_KEY: &str = "feature_version";
/// A small snapshot is written after most commands, and is not worth an encoder.
const MIN_COMPRESSED_BYTES: u64 = 1 << 20;

pub(crate) fn encode(version: FeatureVersion, parts: &[&AnyPart]) -> Result<Vec<u8>, ControlStateError> {
    let size_bytes: u64 = parts.iter().map(|part| part.size_bytes()).sum();
    let mut snapshot = Vec::new();
    if size_bytes >= MIN_COMPRESSED_BYTES {
        let mut encoder = zstd::Encoder::new(&mut snapshot, ZSTD_LEVEL)?;
        write_json(&mut encoder, version, parts)?;
        encoder.finish()?;
    } else {
        write_json(&mut snapshot, version, parts)?;
    }
    Ok(snapshot)
}

fn write_json(out: &mut dyn Write, version: FeatureVersion, parts: &[&AnyPart]) -> Result<(), ControlStateError> {
    write!(out, r#"{{"{VERSION_KEY}":{version}"#)?;
    for part in parts {
        write!(out, r#","{}":"#, part.info.name)?;
        part.write_json(out)?;
    }
    Ok(out.write_all(b"}")?)
}

/// Returns one part for each of `kinds`.
pub(crate) fn decode(snapshot: &[u8], kinds: &[AnyPart]) -> Result<(FeatureVersion, Vec<AnyPart>), ControlStateError> {
    let json = if snapshot.starts_with(b"{") { snapshot } else { &zstd::decode_all(snapshot)? };
    let fields: BTreeMap<&str, &RawValue> = serde_json::from_slice(json)?;
    let version = fields.get(VERSION_KEY).map(|json| serde_json::from_str(json.get())).transpose()?;
    let version = version.unwrap_or(FeatureVersion::INITIAL).check_supported()?;
    let decode_part = |kind: &AnyPart| match fields.get(kind.info.name) {
        Some(json) => kind.decode_json(json),
        None => Ok(kind.empty()),
    };
    Ok((version, kinds.iter().map(decode_part).collect::<Result<_, _>>()?))
}
