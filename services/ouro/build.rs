//! Tells the program its commit: that in `SOURCE_COMMIT`, or else that of the checkout.

use std::path::Path;
use std::process::Command;

/// Gossip has 31 bytes for version, commit and feature version.
const COMMIT_DIGITS: usize = 7;

fn main() {
    println!("cargo::rerun-if-env-changed=SOURCE_COMMIT");
    let commit = std::env::var("SOURCE_COMMIT").ok().or_else(find_checked_out_commit).unwrap_or_default();
    let short = commit.get(..COMMIT_DIGITS).filter(|short| short.bytes().all(|byte| byte.is_ascii_hexdigit()));

    let suffix = short.map(|short| format!(" ({short})")).unwrap_or_default();
    println!("cargo::rustc-env=BUILT_VERSION={}{suffix}", env!("CARGO_PKG_VERSION"));
    if let Some(short) = short {
        println!("cargo::rustc-env=BUILT_COMMIT={short}");
    }
}

fn find_checked_out_commit() -> Option<String> {
    // An unpacked archive can lie in the checkout of another project.
    if !Path::new("../../.git").exists() {
        return None;
    }

    // A commit leaves HEAD as it is, but adds to its log.
    for name in ["HEAD", "logs/HEAD"] {
        let path = rev_parse(&["--git-path", name])?;
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    rev_parse(&["HEAD"])
}

fn rev_parse(args: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("rev-parse").args(args).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
