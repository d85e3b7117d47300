//! An encoder that writes wrong numbers costs no line. Fail points hold for a whole process, so this is a program.

use model::Signal;
use ouro_round_trip::{RandomChoices, check_logs};

#[test]
fn lines_survive_a_broken_encoder_in_head_parts_flushes_and_merges() {
    fail::cfg("logs::broken_encoder", "return").expect("a valid action");
    for seed in 0..40 {
        check_logs(&mut RandomChoices::from_seed(seed));
    }
    assert!(block::count_plain_fallbacks(Signal::Logs) >= 20, "the encoder was hardly broken");
}
