//! Reads arbitrary bytes as a remote write 1.0. Removing samples and splitting must keep a valid request valid.
#![no_main]

use libfuzzer_sys::fuzz_target;
use wire::prometheus::{RemovalKind, SampleRemoval, RemoteWriteVersion, split_request, verify, remove_samples};

const VERSION: RemoteWriteVersion = RemoteWriteVersion::V1;

fuzz_target!(|body: &[u8]| {
    let good = verify(body, VERSION).is_ok();
    let refused = [
        SampleRemoval { series: 1, kind: RemovalKind::Series, sample: 0 },
        SampleRemoval { series: 0, kind: RemovalKind::Float, sample: 0 },
        SampleRemoval { series: 2, kind: RemovalKind::Histogram, sample: 1 },
    ];
    let cut = remove_samples(body, VERSION, &refused);
    let parts = split_request(body, VERSION, 3, |series| series % 4);
    if good {
        assert_eq!(remove_samples(body, VERSION, &[]), body);
        assert_eq!(verify(&cut, VERSION), Ok(()));
        parts.iter().for_each(|part| assert_eq!(verify(part, VERSION), Ok(())));
    }
});
