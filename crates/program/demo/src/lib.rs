//! `ouro demo`: a temporary server with the made-up data of a small community.
//!
//! The server is an ordinary one, and the demo is one of its HTTP clients. In reading order:
//!
//! - `command` starts the server with `server_settings`, and removes its folder at the end.
//! - `playback` sends the history and the current traffic through the `client`.
//! - `community` lists the tenants and their applications. `timeline` says what is sent for which time.
//! - `traffic` turns the applications' requests into lines, spans and samples.
//! - `stories` has what a visitor can discover, each in one file.

#[macro_use]
extern crate printing;

mod client;
mod command;
mod community;
mod playback;
mod server_settings;
mod stories;
mod timeline;
mod traffic;

pub use command::{DemoArgs, run_demo};
