//! The version of this program, and the commit that it was built from.

use crate::Exposition;
use std::sync::OnceLock;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A constant would make each commit compile all crates again.
static COMMIT: OnceLock<&str> = OnceLock::new();

/// Records the abbreviated commit. The program calls this first, if its build knew one.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// Returns `0.2.0+3b82795`, or `0.2.0` if the commit is unknown.
pub fn version_with_commit() -> String {
    COMMIT.get().map_or_else(|| VERSION.to_owned(), |commit| format!("{VERSION}+{commit}"))
}

/// Writes the metric that names version and commit.
pub fn write_metrics(out: &mut Exposition) {
    let labels = [("version", VERSION), ("revision", COMMIT.get().copied().unwrap_or("unknown"))];
    out.gauge("ouro_build_info", "Always 1; the labels have the version and the commit.", &labels, 1.0);
}
