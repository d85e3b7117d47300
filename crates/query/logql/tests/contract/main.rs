//! The tests of what this crate offers to others, in one program.

mod agreement;
mod cancellation;
mod conformance;
mod imperfect_lines;
mod memory;
mod no_panic;
mod outline;
mod queries;
mod texts;

use regex::Regex;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// The reference evaluator asks for each row, and compiling takes far longer than matching.
fn cached_regex(pattern: &str) -> Arc<Regex> {
    static COMPILED: Mutex<BTreeMap<String, Arc<Regex>>> = Mutex::new(BTreeMap::new());
    let compile = || Arc::new(Regex::new(pattern).expect("a regular expression"));
    model::lock(&COMPILED).entry(pattern.to_owned()).or_insert_with(compile).clone()
}
