//! Receives syslog messages.
//!
//! `tcp` and `udp` read from their sockets, and `framing` finds the messages. One task of each listener, `intake`,
//! parses them with `message`, and commits the lines of all senders together.

mod config;
mod framing;
mod intake;
mod message;
mod tcp;
mod tls;
mod udp;

pub use config::SyslogConfig;
pub use framing::{FrameSplitter, SyslogFrame};
pub use message::ParsedMessage;

use crate::host::bind_udp;
use agent_core::context::SourceContext;
use intake::SyslogIntake;
use log_stages::LogJob;
use std::io;
use std::net::SocketAddr;
use tcp::TcpReceiver;
use tls::ListenerTls;
use udp::UdpReceiver;

#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    #[error("cannot listen on {address} (syslog.listen_address)")]
    Bind { address: String, source: io::Error },
    #[error("syslog.tls_config: {0}")]
    Tls(String),
}

impl SyslogConfig {
    pub fn start(self, job: &LogJob, context: &SourceContext) -> Result<(), ListenError> {
        let bind_error = |source| ListenError::Bind { address: self.address.clone(), source };
        let name = format!("syslog {}", job.name());
        let start_intake = |address: SocketAddr| {
            let url = format!("{}://{address}", self.scheme());
            let status = context.status.register("syslog", job.name(), &url, None);
            status.record_success(0);
            (SyslogIntake::start(&self, job, context, status.clone()), status)
        };
        if self.is_udp {
            let socket = self.bind(|address| bind_udp(address, udp::SOCKET_BUFFER_BYTES)).map_err(bind_error)?;
            let (intake, status) = start_intake(socket.local_addr().map_err(bind_error)?);
            context.node.spawn(name, UdpReceiver::new(socket, &self, context, intake, status).run());
        } else {
            let tls = self.tls.clone().map(ListenerTls::load).transpose().map_err(ListenError::Tls)?;
            let listener = self.bind(node::bind_tcp).map_err(bind_error)?;
            let (intake, status) = start_intake(listener.local_addr().map_err(bind_error)?);
            context.node.spawn(name, TcpReceiver::new(&self, context, intake, status).run(listener, tls));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
