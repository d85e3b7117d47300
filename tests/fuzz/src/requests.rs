//! The headers and parameters of requests.

mod headers;
mod request_target;
mod tool_call;
mod trace_api;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] = targets![headers, request_target, tool_call, trace_api];
