//! Assembles the services into a server: all of them in one process, or one as a member of a cluster. In reading order:
//!
//! - `settings` has the settings of all services.
//! - `single_process` runs all `services` in one process; `member` runs one of them in a cluster. Both serve their routes
//!   on an `api_port`.
//! - `readiness` feeds `/ready`. `status` serves it with `/metrics` and `/config` in a single process.
//! - `observe` stores Ouro's own logs and metrics, and exports its traces.
//! - `preflight` implements `--check`, and `data_lock` keeps a second server out of the data folder.

mod api_port;
mod banner;
mod data_lock;
mod member;
mod observe;
mod preflight;
mod readiness;
mod services;
mod settings;
mod single_process;
mod status;

pub use self::settings::OuroSettings;

use ::settings::SettingsSources;
use data_lock::DataLock;
use model::Role;
use node::process::{self, EXIT_BAD_SETTINGS, print_failure, print_message};
use preflight::{PreflightFindings, check_resources};
use std::process::ExitCode;

/// What happens once the settings are loaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartMode {
    Serve,
    PrintSettings,
    /// Checks the files, folders and stores that the settings name.
    Check,
}

/// Runs one service as a member of a cluster, or all services in one process.
pub fn run(sources: SettingsSources, role: Option<Role>, mode: StartMode) -> ExitCode {
    let sources = sources.for_single_service(role.is_some());
    let settings = match OuroSettings::load(&sources, role) {
        Ok(settings) => settings,
        Err(error) => return print_failure(error, ExitCode::from(EXIT_BAD_SETTINGS)),
    };
    if mode != StartMode::Serve {
        for warning in sources.warnings().iter().chain(&settings.zero_limit_warnings()) {
            print_message(format_args!("warning: {warning}"));
        }
    }
    if mode == StartMode::PrintSettings {
        print!("{}", settings.render());
        return ExitCode::SUCCESS;
    }
    if mode == StartMode::Check {
        return print_findings(&check_resources(&settings, role));
    }
    let _lock = match role {
        None | Some(Role::Ingester) => match DataLock::acquire(&settings.data) {
            Ok(lock) => Some(lock),
            Err(error) => return print_failure(format!("{error:#}"), ExitCode::FAILURE),
        },
        // Other members keep only temporary files there.
        Some(_) => None,
    };
    let log = settings.log.clone();
    process::run(&log, sources, async move |node, captured| {
        for warning in settings.zero_limit_warnings() {
            tracing::warn!(warning, "a limit allows nothing");
        }
        match role {
            Some(role) => member::MemberServer { role, settings, node }.serve(captured).await,
            None => single_process::serve(settings, node, captured).await,
        }
    })
}

/// Prints the result of `--check`.
fn print_findings(findings: &PreflightFindings) -> ExitCode {
    findings.skipped.iter().chain(&findings.problems).for_each(print_message);
    if !findings.problems.is_empty() {
        return ExitCode::from(EXIT_BAD_SETTINGS);
    }
    println!("the settings are good");
    ExitCode::SUCCESS
}
