//! Replaces the kernel's random numbers in this process by ones that depend on the seed.
//!
//! Two parts of the simulated code get random numbers from the operating system and accept no other source: the hashes
//! of `std`'s maps, and tokio's choice of the first branch of a `select!` and the first waiter of a `watch`. Both call
//! `getrandom(2)`, so this program defines that symbol itself. The only alternative would be a fork of tokio. This is
//! also why each seed runs in its own process. No other program of the workspace links this crate. On systems where
//! `std` and tokio do not call `getrandom`, a run tests as much, but cannot be repeated exactly.
#![allow(unsafe_code)]

use crate::random::{SPLITMIX_STEP, splitmix_output};
use std::cell::Cell;

thread_local! {
    static ENTROPY_STATE: Cell<u64> = const { Cell::new(0) };
}

/// Sets the seed of this thread. Call it before the first use of a random number.
pub fn seed(seed: u64) {
    ENTROPY_STATE.set(seed);
}

fn next_random() -> u64 {
    splitmix_output(ENTROPY_STATE.replace(ENTROPY_STATE.get().wrapping_add(SPLITMIX_STEP)))
}

/// Fills the whole buffer, like `getrandom(2)`.
#[unsafe(no_mangle)]
extern "C" fn getrandom(buffer: *mut u8, len: usize, _flags: u32) -> isize {
    for at in 0..len {
        // SAFETY: the C declaration requires callers to pass a writable buffer of `len` bytes.
        unsafe { buffer.add(at).write(next_random() as u8) };
    }
    len as isize
}

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasher, RandomState};

    #[test]
    fn hashes_depend_on_the_seed() {
        let hash = |seed| {
            // `std` draws the hash keys once for each thread.
            let draw = move || {
                super::seed(seed);
                RandomState::new().hash_one(1)
            };
            std::thread::spawn(draw).join().expect("draws")
        };
        assert_eq!(hash(7), hash(7));
        assert_ne!(hash(7), hash(8));
    }
}
