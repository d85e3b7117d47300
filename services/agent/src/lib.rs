//! `ouro agent`.

#[derive(Debug, clap::Args)]
pub struct AgentArgs {}

pub fn run(_: &AgentArgs) -> std::process::ExitCode {
    std::process::ExitCode::FAILURE
}
