//! The arguments of the commands. Their doc comments are the help texts.

mod access;
mod backup;
mod cluster;
mod range;
mod rows;
mod server;
mod shared;
mod stored;

pub use self::cluster::*;
pub use self::server::*;
pub use access::*;
pub use backup::*;
pub use client::ConnectionArgs;
pub use rows::*;
pub use shared::*;
pub use stored::*;
