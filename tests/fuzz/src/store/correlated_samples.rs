//! Stores samples whose values depend on each other, and compares what is read back.

use round_trip::RandomChoices;

pub const SEEDS: &[&[u8]] = &[b"each byte is one decision"];

pub fn run(data: &[u8]) {
    round_trip::check(model::Signal::Metrics, &mut RandomChoices::from_input(data));
}
