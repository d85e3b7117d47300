//! Checks that `src/v1.rs` is current. It is generated from `proto/ouro/v1` and committed, so that building Ouro needs
//! no protocol compiler. After a change of the protocol, run `UPDATE=1 cargo test -p ouro-transport --test generated`.

use std::path::Path;

#[test]
fn protocol_code_is_current() {
    let protocol = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../proto");
    let committed = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/v1.rs");
    let mut files: Vec<_> = std::fs::read_dir(protocol.join("ouro/v1"))
        .expect("the protocol's folder")
        .map(|entry| entry.expect("a file").path())
        .collect();
    files.sort();
    let descriptors = protox::compile(files, [protocol]).expect("the protocol compiles");
    let folder = tempfile::tempdir().expect("a folder");
    let generator = tonic_prost_build::configure().bytes(".").out_dir(folder.path());
    generator.compile_fds(descriptors).expect("code is generated");
    let generated = std::fs::read_to_string(folder.path().join("ouro.v1.rs")).expect("generated code");
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&committed, &generated).expect("the source can be written");
    }
    let is_current = std::fs::read_to_string(committed).expect("the source") == generated;
    assert!(is_current, "run `UPDATE=1 cargo test -p ouro-transport --test generated` and commit src/v1.rs");
}
