//! `print!`, `println!`, `eprint!` and `eprintln!` that never panic, and print only what is [`printable`].
//! `#[macro_use] extern crate printing;` puts them in place of the standard library's in a whole crate.
//!
//! Text for a closed pipe is dropped, and the program continues. `ouro drain … | head -1` therefore finishes its work, and
//! a failed check keeps its exit code. Ending by SIGPIPE would do neither.
//!
//! A command with unbounded output, such as `ouro tail`, writes to `std::io::stdout` instead, and ends at its error.
//!
//! `times` formats times and durations. Sizes are formatted by `model::ByteSize`.

mod terminal;
mod times;

pub use terminal::{printable, printable_json, single_line};
pub use times::{
    describe_seconds, format_local_seconds, format_local_time, format_millis, format_relative, format_seconds,
    format_time,
};

use std::fmt::Arguments;
use std::io::{self, Write};
use std::process::ExitCode;
use std::sync::OnceLock;

/// The first error by which a reader has missed output, such as a full disk.
static OUTPUT_ERROR: OnceLock<io::Error> = OnceLock::new();

#[macro_export]
macro_rules! print {
    ($($text:tt)+) => {{ $crate::write_stdout(format_args!($($text)+), ""); }};
}

#[macro_export]
macro_rules! println {
    () => { $crate::println!("") };
    ($($text:tt)+) => {{ $crate::write_stdout(format_args!($($text)+), "\n"); }};
}

#[macro_export]
macro_rules! eprint {
    ($($text:tt)+) => {{ $crate::write_stderr(format_args!($($text)+), ""); }};
}

#[macro_export]
macro_rules! eprintln {
    () => { $crate::eprintln!("") };
    ($($text:tt)+) => {{ $crate::write_stderr(format_args!($($text)+), "\n"); }};
}

#[doc(hidden)]
pub fn write_stdout(text: Arguments<'_>, end: &str) {
    write_unchanged(&printable(&text.to_string()), end);
}

/// Prints JSON with its control characters escaped, and ends its last line.
pub fn print_json(json: &str) {
    print_document(&printable_json(json));
}

/// Prints YAML or TOML, and ends its last line. Nothing is escaped, since a program may read it.
pub fn print_document(text: &str) {
    write_unchanged(text, if text.ends_with('\n') { "" } else { "\n" });
}

fn write_unchanged(text: &str, end: &str) {
    let mut output = io::stdout().lock();
    if let Err(error) = write!(output, "{text}{end}").and_then(|()| output.flush())
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        OUTPUT_ERROR.get_or_init(|| error);
    }
}

#[doc(hidden)]
pub fn write_stderr(text: Arguments<'_>, end: &str) {
    // There is no other place to report this error.
    let _ = write!(io::stderr(), "{}{end}", printable(&text.to_string()));
}

/// Returns the exit code of a program that is about to end with `code`. Lost output turns a success into a failure.
pub fn report_lost_output(code: ExitCode) -> ExitCode {
    let Some(error) = OUTPUT_ERROR.get() else { return code };
    eprintln!("ouro: cannot write to standard output: {error}");
    if code == ExitCode::SUCCESS { ExitCode::FAILURE } else { code }
}
