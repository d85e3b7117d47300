//! An encoder that writes wrong bytes with right checksums changes no sample, in a flush or in a merge.

use model::Signal;
use ouro_round_trip::{RandomChoices, check_metrics};

#[test]
fn samples_come_back_from_a_broken_encoder() {
    for seed in 0..60 {
        // Each frame has one wrong byte, at this distance from its end.
        let distance = seed / 2;
        fail::cfg("metrics::broken_encoder", &format!("return({distance})")).expect("an action");
        let fallbacks = block::count_plain_fallbacks(Signal::Metrics);
        check_metrics(&mut RandomChoices::from_seed(seed));
        assert!(block::count_plain_fallbacks(Signal::Metrics) > fallbacks, "seed {seed} has counted no fallback");
    }
}
