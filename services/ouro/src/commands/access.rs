//! Commands for sign-in, tokens, groups and sessions.

mod credentials;
mod login;

pub use self::credentials::{run_groups_command, run_sessions_command, run_tokens_command};
pub use login::print_login;
