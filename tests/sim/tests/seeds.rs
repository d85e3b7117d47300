//! Runs the simulation: 40 seeds, those that once found a bug, and a few twice to check that runs are deterministic.
//!
//! `OURO_SEEDS` sets the number of seeds, and `OURO_FROM` the first one. `.ci/run long_tests` runs 5,000.

use ouro_sim::regressions::REGRESSION_SEEDS;
use std::process::{Command, Output};

const DEFAULT_SEED_COUNT: u64 = 40;

fn run_simulation(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ouro-sim"));
    command.args(arguments).env_remove("OURO_SEED").env_remove("OURO_LOG");
    command.output().expect("the simulation runs")
}

fn read_number(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name} is {text:?}")))
}

#[test]
fn no_seed_violates_an_invariant() {
    let from = read_number("OURO_FROM", 0);
    let seeds = read_number("OURO_SEEDS", DEFAULT_SEED_COUNT);
    let output = run_simulation(&["--from", &from.to_string(), "--seeds", &seeds.to_string()]);
    let text = String::from_utf8_lossy(&output.stdout);
    println!("{text}");
    assert!(output.status.success(), "{text}");
    // The seeds must cover all kinds of faults.
    for kind in ["crashes in a write", "disks wiped", "elections", "partitions", "pauses", "segments", "reads"] {
        let line = text.lines().find(|line| line.trim_start().ends_with(&format!(" {kind}")));
        assert!(line.is_some(), "{seeds} seeds had no {kind}");
    }
}

#[test]
fn fixed_bugs_stay_fixed() {
    for (seed, what) in REGRESSION_SEEDS {
        let output = run_simulation(&["--brief", "--seed", &seed.to_string()]);
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "seed {seed} ({what}):\n{text}");
    }
}

#[test]
fn runs_of_a_seed_are_equal() {
    for seed in 1002..1006 {
        let run = || run_simulation(&["--brief", "--seed", &u64::to_string(&seed)]).stdout;
        let first = run();
        let second = run();
        assert!(first.starts_with(b"hash "), "seed {seed} has no hash");
        assert_eq!(String::from_utf8_lossy(&first), String::from_utf8_lossy(&second), "seed {seed}");
    }
}
