//! The first seeds of each signal. `OURO_SEEDS` sets their number, and `OURO_FIRST_SEED` where they begin.

use model::Signal;

fn check_seeds(signal: Signal, default_count: u64) {
    let read = |name| std::env::var(name).ok().map(|value| value.parse::<u64>().expect("a number"));
    let first = read("OURO_FIRST_SEED").unwrap_or(0);
    let seeds = first..first + read("OURO_SEEDS").unwrap_or(default_count);
    assert_eq!(ouro_round_trip::find_failing_seeds(signal, seeds), [0; 0], "these seeds fail");
}

#[test]
fn correlated_lines_come_back() {
    check_seeds(Signal::Logs, 200);
}

#[test]
fn correlated_samples_come_back() {
    check_seeds(Signal::Metrics, 200);
}

#[test]
fn correlated_spans_come_back() {
    check_seeds(Signal::Traces, 200);
}
