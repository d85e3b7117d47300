//! Checks that the stored formats return what went in.
//!
//! Encoders look for coincidences, which values that are drawn one by one never have. So [`CorrelatedColumns`] derives
//! most columns from earlier ones. Each signal has a module that makes rows of such columns, stores and merges them,
//! and panics if they come back changed. All take their decisions from [`RandomChoices`]: a seed, or a fuzzer's input.

mod choices;
mod columns;
mod log_rows;
mod metric_rows;
mod span_rows;
mod value_texts;

pub use choices::RandomChoices;
pub use columns::CorrelatedColumns;
pub use log_rows::check_logs;
pub use metric_rows::check_metrics;
pub use span_rows::check_traces;

use model::Signal;
use std::ops::Range;

/// Returns the seeds whose rows came back changed, or only in the plain form. Their panics say why.
///
/// The plain form is counted for the whole process, so no other thread may encode this signal meanwhile.
pub fn find_failing_seeds(signal: Signal, seeds: Range<u64>) -> Vec<u64> {
    let fails = |seed: &u64| std::panic::catch_unwind(|| check(signal, &mut RandomChoices::from_seed(*seed))).is_err();
    seeds.filter(fails).collect()
}

/// Panics unless the drawn rows come back from the compact form. The plain form would hide a fault of the encoder.
pub fn check(signal: Signal, choices: &mut RandomChoices) {
    let fallbacks = block::count_plain_fallbacks(signal);
    match signal {
        Signal::Logs => check_logs(choices),
        Signal::Metrics => check_metrics(choices),
        Signal::Traces => check_traces(choices),
        _ => panic!("no rows can be drawn for {signal}"),
    }
    assert_eq!(block::count_plain_fallbacks(signal), fallbacks, "the compact form did not read back");
}
