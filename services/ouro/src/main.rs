//! The program `ouro`: all services in one process, and the command-line client.

mod allocator;

use std::process::ExitCode;

fn main() -> ExitCode {
    let code = ouro::run(ouro::OuroArgs::parse_command_line());
    printing::report_lost_output(code)
}
