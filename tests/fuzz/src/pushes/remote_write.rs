//! Reads arbitrary bytes as remote write 1.0 and 2.0. Removing samples and splitting must keep a request valid.

use wire::prometheus::{RemoteWriteVersion, RemovalKind, SampleRemoval, remove_samples, split_request, verify};

pub const SEEDS: &[&[u8]] = &[
    b"\n\x14\n\x0e\n\x08__name__\x12\x02up\x12\x02\x10\x01",
    b"\"\0\"\x08__name__\"\x02up*\x08\n\x02\x01\x02\x12\x02\x10\x01",
];

pub fn run(body: &[u8]) {
    check(body, RemoteWriteVersion::V1);
    check(body, RemoteWriteVersion::V2);
}

fn check(body: &[u8], version: RemoteWriteVersion) {
    let good = verify(body, version).is_ok();
    let refused = [
        SampleRemoval { series: 1, kind: RemovalKind::Series, sample: 0 },
        SampleRemoval { series: 0, kind: RemovalKind::Float, sample: 0 },
        SampleRemoval { series: 2, kind: RemovalKind::Histogram, sample: 1 },
    ];
    let cut = remove_samples(body, version, &refused);
    let parts = split_request(body, version, 3, |series| series % 4);
    if good {
        assert_eq!(remove_samples(body, version, &[]), body);
        assert_eq!(verify(&cut, version), Ok(()));
        parts.iter().for_each(|part| assert_eq!(verify(part, version), Ok(())));
    }
}
