//! Tools for assistants, served at `/mcp` with the Model Context Protocol.
//!
//! - `marking` sets stored text apart from Ouro's own words, and `answer` bounds what a tool returns.
//! - `error` says how to correct a call.
//! - `catalog` describes the tools, and `arguments` checks a call against it.
//! - `api` reads the server's own HTTP API as the caller. Tools have no other access to data.
//! - `call` has the tenant, range and links of one call, and `tools` a file for each tool.
//! - `protocol` connects all this to the SDK.

mod answer;
mod api;
mod arguments;
mod call;
mod catalog;
mod error;
mod marking;
mod protocol;
mod tools;

pub use protocol::router;

#[cfg(test)]
mod tests;
