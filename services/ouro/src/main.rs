//! The program `ouro`: all services in one process, and the command-line client.

mod allocator;

use std::process::ExitCode;

fn main() -> ExitCode {
    if let Some(commit) = option_env!("BUILT_COMMIT") {
        telemetry::build_info::set_commit(commit);
    }
    node::set_allocator_control(allocator::set_prompt_return);
    let code = ouro::run(ouro::OuroArgs::parse_command_line());
    printing::report_lost_output(code)
}
