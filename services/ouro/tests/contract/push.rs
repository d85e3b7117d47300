//! `ouro push` as a process, with a server that is unreachable, slow, busy or rejects lines.

mod follow;
mod pipe;
#[path = "../../../../tests/src/ports.rs"]
mod ports;
mod program;
mod server;
