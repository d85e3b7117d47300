//! Reads arbitrary bytes as a Loki push. Copying, sanitizing and parsing CRI lines must keep a valid push valid.

use encoding::error::DecodeError;
use tenancy::TenantLimits;
use wire::loki::{LokiPushBuilder, UnwrappedCri, is_label_name, sanitize, stored_metadata, streams, unwrap_cri};

pub const SEEDS: &[&[u8]] = &[b"\n\x15\n\x07{a=\"b\"}\x12\n\n\x02\x08\x01\x12\x04line"];

fn walk(body: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut copy = LokiPushBuilder::new();
    for stream in streams(body) {
        let stream = stream?;
        copy.begin_stream(stream.labels);
        for entry in stream.entries() {
            let entry = entry?;
            entry.metadata().try_for_each(|pair| pair.map(drop))?;
            assert!(stored_metadata(&entry)?.iter().all(|(name, _)| is_label_name(name)));
            copy.copy_entry(&entry);
        }
    }
    Ok(copy.finish())
}

pub fn run(body: &[u8]) {
    if let Ok(copy) = walk(body) {
        assert_eq!(walk(&copy), Ok(copy));
    }
    if let Ok(clean) = sanitize(body) {
        assert!(walk(&clean).is_ok());
    }
    if let Ok(Some(UnwrappedCri { body: apart, .. })) = unwrap_cri(body, &TenantLimits::default()) {
        assert!(walk(&apart).is_ok());
    }
}
