//! Calls adjtimex(2), for which neither rustix nor nix has a safe function.

#![allow(unsafe_code)]

use std::io;

/// Returns whether the clock is synchronised, and its parameters. Changes nothing, and needs no capability.
pub fn read_clock_state() -> io::Result<(bool, libc::timex)> {
    // SAFETY: the struct has only integers. With `modes` 0, the call sets no parameter.
    let mut clock: libc::timex = unsafe { std::mem::zeroed() };
    // The C library's function calls clock_adjtime, which the seccomp profiles of older container runtimes refuse.
    // SAFETY: the kernel writes one `timex` through the pointer, which is valid and exclusive during the call.
    match unsafe { libc::syscall(libc::SYS_adjtimex, &raw mut clock) } {
        -1 => Err(io::Error::last_os_error()),
        state => Ok((state != libc::c_long::from(libc::TIME_ERROR), clock)),
    }
}
