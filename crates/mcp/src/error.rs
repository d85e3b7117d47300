//! Why a call failed, and how to correct it.

use crate::marking::{mark, mark_name};
use http::StatusCode;
use model::{ByteSize, MemoryError};

const MAX_MESSAGE_BYTES: usize = 1000;
const MAX_NEAR_NAMES: usize = 8;
/// The time of a comparison grows with the square of this.
const MAX_COMPARED_BYTES: usize = 64;

#[derive(Debug, thiserror::Error)]
pub enum ToolError {
    /// Foreign text in it is already marked.
    #[error("{0}")]
    Invalid(String),
    #[error("Status {}: {}. {}", status.as_u16(), mark(message, MAX_MESSAGE_BYTES), advise(*status))]
    Refused { status: StatusCode, message: String },
    #[error("The result has more than {0}. Select fewer rows, use topk or sum by, or shorten the range.")]
    TooLarge(ByteSize),
    #[error("{0}. Select fewer rows, or retry later.")]
    Memory(#[from] MemoryError),
    #[error("The result could not be read: {}. Retry the call.", mark(.0, MAX_MESSAGE_BYTES))]
    Unreadable(String),
}

impl ToolError {
    pub fn unreadable(error: impl ToString) -> ToolError {
        ToolError::Unreadable(error.to_string())
    }
}

fn advise(status: StatusCode) -> &'static str {
    match status {
        StatusCode::UNAUTHORIZED => "Ask the user for a valid token.",
        StatusCode::FORBIDDEN => "`names` of=tenants lists the tenants that this token may read.",
        StatusCode::TOO_MANY_REQUESTS => "Wait a second, and make fewer calls at once.",
        _ if status.is_server_error() => "Retry later, or with a shorter range and fewer rows.",
        _ => "Correct what it names. For a limit, shorten the range or select fewer rows.",
    }
}

/// Lists the names that are most like `wanted`.
pub fn list_near_names(wanted: &str, names: &[String]) -> String {
    if names.is_empty() {
        return "none".to_owned();
    }
    let wanted = &wanted[..wanted.floor_char_boundary(MAX_COMPARED_BYTES)];
    let mut ranked = Vec::new();
    for name in names {
        let compared = &name[..name.floor_char_boundary(MAX_COMPARED_BYTES)];
        ranked.push((strsim::jaro_winkler(wanted, compared), name));
    }
    ranked.sort_by(|a, b| b.0.total_cmp(&a.0));

    let mut listed: Vec<_> = ranked.iter().take(MAX_NEAR_NAMES).map(|(_, name)| mark_name(name)).collect();
    if names.len() > MAX_NEAR_NAMES {
        listed.push(format!("and {} more, which `names` lists", names.len() - MAX_NEAR_NAMES));
    }
    listed.join(", ")
}
