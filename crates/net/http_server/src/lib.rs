//! The HTTP server of every role: HTTP/1, HTTP/2 and WebSockets on one port, with or without `tls`.
//!
//! [`HttpServer`] accepts connections. A request passes through these modules:
//!
//! - `stream` reads the socket and percent-encodes characters in URLs that hyper rejects ([`request_target`]).
//! - `own_wakes` keeps the pieces of a request on one thread.
//! - `connections` closes stalled connections, and idle ones if there are too many.
//! - `browser_guard` rejects requests from web pages of other origins, and `cors` lets allowed ones push.
//! - `request_observer` gives it an id and a span, and measures its duration.
//! - `request_body` drains what the handler has not read.
//! - `compression` compresses the response.
//!
//! Services build their routers with [`RouteTable`] and [`wrap_routes`].
//!
//! [`otlp`] and [`grpc`] read the headers and write the responses of these protocols, for servers and the agent.

mod browser_guard;
mod compression;
mod connection;
mod connections;
mod cors;
mod file_limit;
pub mod grpc;
pub mod otlp;
mod own_wakes;
mod request_body;
mod request_observer;
pub mod request_target;
mod response_body;
mod routes;
mod server;
mod settings;
mod stream;
mod tls;

pub use cors::is_push_path;
pub use request_observer::RouteClass;
pub use routes::{DELETE, GET, POST, PUT, RouteTable, limit_bodies, wrap_routes};
pub use server::{ClientConnection, HttpMetrics, HttpServer};
pub use settings::{HttpSettings, HttpTlsSettings, is_origin};
