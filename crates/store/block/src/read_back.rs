//! Nothing replaces its source before it was read back.
//!
//! An encoder decodes what it has written, and compares that with its input. If they differ, the fault is Ouro's. The
//! rows are then stored in the plainest form of their format, and the case is counted.

use model::Signal;
use std::fmt::Display;
use std::sync::atomic::{AtomicU64, Ordering};

/// How much an encoder makes of the patterns in its rows. Readers need not know which form they read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EncodingForm {
    Compact,
    /// Takes no decision that depends on a pattern in the values, and so needs more space.
    Plain,
}

/// By the code of the signal.
static PLAIN_FALLBACKS: [AtomicU64; 256] = [const { AtomicU64::new(0) }; 256];

/// Calls `encode_and_compare` for the compact form, and if that fails, for the plain one.
///
/// The function must work on rows in memory, so that each of its errors is a fault of the encoder. After an error, it
/// must leave nothing of its output behind.
///
/// # Errors
/// The plain form has failed too. The caller must keep its source.
pub fn encode_with_fallback<T, E: Display>(
    signal: Signal,
    mut encode_and_compare: impl FnMut(EncodingForm) -> Result<T, E>,
) -> Result<T, E> {
    let error = match encode_and_compare(EncodingForm::Compact) {
        Ok(encoded) => return Ok(encoded),
        Err(error) => error,
    };
    PLAIN_FALLBACKS[usize::from(signal.code())].fetch_add(1, Ordering::Relaxed);
    tracing::error!(%signal, %error, "encoded rows did not read back; storing them in the plain form; please report this bug");
    encode_and_compare(EncodingForm::Plain)
}

/// Returns how often this process has had to use the plain form.
pub fn count_plain_fallbacks(signal: Signal) -> u64 {
    PLAIN_FALLBACKS[usize::from(signal.code())].load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plain_form_is_used_and_counted_only_after_a_failure() {
        let encode = |failing: &[EncodingForm]| {
            let attempt = |form| if failing.contains(&form) { Err("differs") } else { Ok(form) };
            (encode_with_fallback(Signal::Logs, attempt), count_plain_fallbacks(Signal::Logs))
        };
        assert_eq!(encode(&[]), (Ok(EncodingForm::Compact), 0));
        assert_eq!(encode(&[EncodingForm::Compact]), (Ok(EncodingForm::Plain), 1));
        assert_eq!(encode(&[EncodingForm::Compact, EncodingForm::Plain]), (Err("differs"), 2));
        assert_eq!(count_plain_fallbacks(Signal::Traces), 0);
    }
}
