//! Runs the target `$OURO_FUZZ_TARGET` under libFuzzer, after writing its seeds to the folder `$OURO_FUZZ_CORPUS`.
#![no_main]

use ouro_fuzz::{FuzzTarget, all_targets};
use std::sync::LazyLock;

static TARGET: LazyLock<&FuzzTarget> = LazyLock::new(|| {
    let name = std::env::var("OURO_FUZZ_TARGET").expect("OURO_FUZZ_TARGET names a target, such as query/promql");
    let module = format!("ouro_fuzz::{}", name.replace('/', "::"));
    all_targets().find(|target| target.module == module).expect("the target exists")
});

fn write_seeds() {
    let Ok(corpus) = std::env::var("OURO_FUZZ_CORPUS") else { return };
    for (number, seed) in TARGET.seeds.iter().enumerate() {
        std::fs::write(format!("{corpus}/seed-{number}"), seed).expect("the corpus is writable");
    }
}

libfuzzer_sys::fuzz_target!(init: write_seeds(), |data: &[u8]| (TARGET.run)(data));
