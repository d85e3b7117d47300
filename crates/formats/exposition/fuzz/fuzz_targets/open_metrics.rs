//! Reads arbitrary bytes as OpenMetrics.
#![no_main]

use exposition::ExpositionFormat;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| ouro_exposition_fuzz::check_format(ExpositionFormat::OpenMetrics, input));
