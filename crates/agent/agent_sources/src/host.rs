//! What several sources need from the operating system.

use std::io;
use std::net::SocketAddr;
use tokio::net::UdpSocket;

/// In a container, this is the container's name.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// The kernel grants a receive buffer of at most `net.core.rmem_max`.
pub fn bind_udp(address: SocketAddr, buffer_bytes: usize) -> io::Result<UdpSocket> {
    let socket = node::bind_udp(address)?;
    // The default size works too, with more drops in bursts.
    let _ = rustix::net::sockopt::set_socket_recv_buffer_size(&socket, buffer_bytes);
    UdpSocket::from_std(socket)
}
