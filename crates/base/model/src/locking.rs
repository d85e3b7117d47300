//! Locks without poisoning.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Ignores poisoning, since a panic ends the program.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
