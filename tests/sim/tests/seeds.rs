//! Runs the simulation: some seeds of each scenario, those that once found a bug, and a few twice to check that runs are
//! deterministic.
//!
//! `OURO_SEEDS` sets the number of seeds, and `OURO_FROM` the first one. `.ci/run long_tests` runs 5,000.

use ouro_sim::regressions::{LIFECYCLE_REGRESSION_SEEDS, REGRESSION_SEEDS};
use std::process::{Command, Output};

const DEFAULT_SEED_COUNT: u64 = 10;
/// Few seeds flip a bit in an object.
const LIFECYCLE_SEED_COUNT: u64 = 14;
/// Few seeds pause a process.
const REPLICATION_SEED_COUNT: u64 = 14;
/// Most seeds have all expected events.
const COUNTS_SEED_COUNT: u64 = 6;

fn run_simulation(scenario: &str, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ouro-sim"));
    command.args(["--scenario", scenario]).args(arguments).env_remove("OURO_SEED").env_remove("OURO_LOG");
    command.output().expect("the simulation runs")
}

fn read_number(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name} is {text:?}")))
}

/// The seeds must pass, and have each of the `expected` events.
fn check_seeds(scenario: &str, default_count: u64, expected: &[&str]) {
    let from = read_number("OURO_FROM", 0);
    let seeds = read_number("OURO_SEEDS", default_count);
    let output = run_simulation(scenario, &["--from", &from.to_string(), "--seeds", &seeds.to_string()]);
    let text = String::from_utf8_lossy(&output.stdout);
    println!("{text}");
    assert!(output.status.success(), "{text}");

    let rows: Vec<Vec<&str>> = text.lines().map(|line| line.split_whitespace().collect()).collect();
    for kind in expected {
        let has_occurred = |row: &Vec<&str>| row.len() > 2 && row[0] != "0" && row[2..].join(" ") == *kind;
        assert!(rows.iter().any(has_occurred), "{seeds} seeds had no {kind}");
    }
}

#[test]
fn replication_loses_no_row() {
    check_seeds(
        "replication",
        REPLICATION_SEED_COUNT,
        &[
            "changes of a tenant's shards",
            "changes by load",
            "routes taken",
            "routes adopted",
            "crashes in a write",
            "disks wiped",
            "elections",
            "elections of standbys",
            "prepared transfers",
            "guests listed",
            "partitions",
            "pauses",
            "segments",
            "reads",
        ],
    );
}

#[test]
fn rows_are_readable_as_the_model_says() {
    let expected = [
        "clocks ahead",
        "compactor crashes",
        "compactor merges",
        "compactor objects expired",
        "delete requests finished",
        "journal repairs",
        "reads of damaged objects",
        "retention mistakes",
        "rows that had to be destroyed",
        "samples acked",
    ];
    check_seeds("lifecycle", LIFECYCLE_SEED_COUNT, &expected);
}

#[test]
fn no_acked_edit_of_a_document_is_lost() {
    check_seeds(
        "documents",
        DEFAULT_SEED_COUNT,
        &["edits checked", "edits failed", "edits overtaken", "elections", "partitions", "segments"],
    );
}

#[test]
fn exact_rules_count_each_line_once() {
    let expected = [
        "compactor merges",
        "lines sent again",
        "querier crashes in a write",
        "samples checked at the end",
        "samples checked in between",
        "store 503",
    ];
    check_seeds("counts", COUNTS_SEED_COUNT, &expected);
}

#[test]
fn slow_members_delay_only_their_own_tenants() {
    let output = run_simulation("slow-members", &["--seeds", "2"]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}

#[test]
fn fixed_bugs_stay_fixed() {
    for (scenario, seeds) in [("replication", REGRESSION_SEEDS), ("lifecycle", LIFECYCLE_REGRESSION_SEEDS)] {
        for (seed, what) in seeds {
            let output = run_simulation(scenario, &["--brief", "--seed", &seed.to_string()]);
            let text = String::from_utf8_lossy(&output.stdout);
            assert!(output.status.success(), "seed {seed} ({what}):\n{text}");
        }
    }
}

#[test]
fn runs_of_a_seed_are_equal() {
    for (scenario, seed) in [("replication", "1005"), ("lifecycle", "1002"), ("counts", "1001")] {
        let run = || run_simulation(scenario, &["--brief", "--seed", seed]).stdout;
        let first = run();
        let second = run();
        assert!(first.starts_with(b"hash "), "seed {seed} has no hash");
        assert_eq!(String::from_utf8_lossy(&first), String::from_utf8_lossy(&second), "seed {seed}");
    }
}
