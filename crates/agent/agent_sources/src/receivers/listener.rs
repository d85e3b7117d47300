//! The addresses on which receivers listen.

use agent_core::config::ConfigValue;
use std::fmt::Display;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};

#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address} ({key})")]
pub struct ReceiverBindError {
    key: &'static str,
    address: String,
    #[source]
    cause: io::Error,
}

impl ReceiverBindError {
    pub(crate) fn new(key: &'static str, address: impl Display, cause: io::Error) -> ReceiverBindError {
        ReceiverBindError { key, address: address.to_string(), cause }
    }
}

/// Returns `None` if the listener is turned off. The default is on the loopback interface.
pub fn read_address(value: &ConfigValue<'_>, default_port: u16) -> Option<SocketAddr> {
    let written = value.convert(|text| {
        let address = match text {
            "false" | "off" | "" => return Ok(None),
            _ if text.starts_with(':') => format!("0.0.0.0{text}"),
            _ => text.replace("localhost:", "127.0.0.1:"),
        };
        let refusal = |_| format!("expected an address such as 0.0.0.0:{default_port}, or false; found {text:?}");
        address.parse().map(Some).map_err(refusal)
    });
    written.unwrap_or(Some((Ipv4Addr::LOCALHOST, default_port).into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use agent_core::config::ConfigFile;

    #[test]
    fn only_a_written_address_is_public() {
        for (text, address, findings) in [
            ("", Some("127.0.0.1:8125"), 0),
            ("listen: localhost:1", Some("127.0.0.1:1"), 0),
            ("listen: ':1'", Some("0.0.0.0:1"), 0),
            ("listen: '[::]:1'", Some("[::]:1"), 0),
            ("listen: false", None, 0),
            ("listen: 8125", Some("127.0.0.1:8125"), 1),
        ] {
            let file = ConfigFile::parse("agent.yaml", text);
            let read = read_address(&file.root().get("listen"), 8125).map(|address| address.to_string());
            assert_eq!((read.as_deref(), file.finish().len()), (address, findings), "{text}");
        }
    }
}
