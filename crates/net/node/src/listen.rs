//! Binds ports. `[::]` stands for all addresses of both families on every system: also where IPv6 sockets exclude IPv4
//! by default (`net.ipv6.bindv6only`), and where the kernel has no IPv6.
//!
//! Clients with IPv4 then appear as `::ffff:a.b.c.d`. Apply `to_canonical` before an address is compared or shown.

use rustix::io::{Errno, FdFlags};
use rustix::net::{AddressFamily, SocketType, sockopt};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::os::fd::OwnedFd;
use tokio::net::TcpListener;

/// Connections that the kernel keeps until they are accepted.
const LISTEN_BACKLOG: i32 = 1024;

/// Must be called within the runtime.
pub fn bind_tcp(address: SocketAddr) -> io::Result<TcpListener> {
    let (socket, address) = open_socket(address, SocketType::STREAM, new_socket)?;
    // A restart must not wait until the connections of the previous process have timed out.
    sockopt::set_socket_reuseaddr(&socket, true)?;
    rustix::net::bind(&socket, &address)?;
    rustix::net::listen(&socket, LISTEN_BACKLOG)?;
    TcpListener::from_std(socket.into())
}

/// The socket does not block.
pub fn bind_udp(address: SocketAddr) -> io::Result<UdpSocket> {
    let (socket, address) = open_socket(address, SocketType::DGRAM, new_socket)?;
    rustix::net::bind(&socket, &address)?;
    Ok(socket.into())
}

/// Returns Linux's counter of the datagrams for which the socket's buffer had no room.
pub fn read_udp_drops(socket: &tokio::net::UdpSocket) -> Option<u32> {
    const INODE_COLUMN: usize = 9;
    let inode = rustix::fs::fstat(socket).ok()?.st_ino.to_string();
    let table = if socket.local_addr().ok()?.is_ipv4() { "/proc/self/net/udp" } else { "/proc/self/net/udp6" };
    let table = std::fs::read_to_string(table).ok()?;
    let row = table.lines().find(|row| row.split_whitespace().nth(INODE_COLUMN) == Some(&inode))?;
    row.split_whitespace().next_back()?.parse().ok()
}

type SocketFactory = fn(AddressFamily, SocketType) -> Result<OwnedFd, Errno>;

/// Returns a socket, and the address to bind it to.
fn open_socket(address: SocketAddr, kind: SocketType, create: SocketFactory) -> Result<(OwnedFd, SocketAddr), Errno> {
    let family = if address.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let wants_both_families = address.ip() == Ipv6Addr::UNSPECIFIED;
    match create(family, kind) {
        Ok(socket) if wants_both_families => sockopt::set_ipv6_v6only(&socket, false).map(|()| (socket, address)),
        Err(Errno::AFNOSUPPORT | Errno::PROTONOSUPPORT) if wants_both_families => {
            tracing::info!(%address, "this system has no IPv6; listening on 0.0.0.0");
            open_socket((Ipv4Addr::UNSPECIFIED, address.port()).into(), kind, create)
        }
        created => Ok((created?, address)),
    }
}

fn new_socket(family: AddressFamily, kind: SocketType) -> Result<OwnedFd, Errno> {
    let socket = rustix::net::socket(family, kind, None)?;
    rustix::io::fcntl_setfd(&socket, FdFlags::CLOEXEC)?;
    rustix::io::ioctl_fionbio(&socket, true)?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without_ipv6(family: AddressFamily, kind: SocketType) -> Result<OwnedFd, Errno> {
        if family == AddressFamily::INET6 { Err(Errno::AFNOSUPPORT) } else { new_socket(family, kind) }
    }

    fn with_separate_families(family: AddressFamily, kind: SocketType) -> Result<OwnedFd, Errno> {
        let socket = new_socket(family, kind)?;
        if family == AddressFamily::INET6 {
            sockopt::set_ipv6_v6only(&socket, true)?;
        }
        Ok(socket)
    }

    #[test]
    fn only_the_unspecified_address_falls_back_to_ipv4() {
        let open = |address: &str| open_socket(address.parse().expect("an address"), SocketType::STREAM, without_ipv6);
        assert_eq!(open("[::]:3100").expect("a socket").1.to_string(), "0.0.0.0:3100");
        assert_eq!(open("[::1]:3100").err(), Some(Errno::AFNOSUPPORT));
    }

    #[test]
    fn the_unspecified_address_accepts_ipv4_against_the_default_of_the_system() {
        let any = (Ipv6Addr::UNSPECIFIED, 0).into();
        let (socket, address) = open_socket(any, SocketType::STREAM, with_separate_families).expect("a socket");
        rustix::net::bind(&socket, &address).expect("bound");
        rustix::net::listen(&socket, 1).expect("listens");
        let listener = std::net::TcpListener::from(socket);
        let port = listener.local_addr().expect("an address").port();
        std::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("accepts IPv4");
    }
}
