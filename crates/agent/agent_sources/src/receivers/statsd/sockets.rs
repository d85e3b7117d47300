//! The UDP socket and the Unix socket.

use crate::host::bind_udp;
use crate::receivers::listener::ReceiverBindError;
use crate::receivers::senders::SenderAddress;
use std::fs::Permissions;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;
use std::task::{Context, Poll};
use tokio::io::ReadBuf;
use tokio::net::{UdpSocket, UnixDatagram};

/// Above what UDP can carry. Only the Unix socket can deliver more.
pub const MAX_DATAGRAM_BYTES: usize = 64 << 10;
/// For bursts.
const RECEIVE_BUFFER_BYTES: usize = 4 << 20;
/// Every user of the host may send, as with UDP. The folder's mode can restrict that.
const SOCKET_MODE: u32 = 0o666;

pub struct StatsdSockets {
    udp: Option<UdpSocket>,
    unix: Option<UnixDatagram>,
    /// The sockets take turns, so that a flood on one does not starve the other.
    is_unix_first: bool,
    reported_drops: u64,
}

impl StatsdSockets {
    pub fn bind(address: Option<SocketAddr>, path: Option<&Path>) -> Result<StatsdSockets, ReceiverBindError> {
        let udp = address.map(|at| {
            bind_udp(at, RECEIVE_BUFFER_BYTES).map_err(|error| ReceiverBindError::new("statsd.listen", at, error))
        });
        let unix =
            path.map(|at| bind_unix(at).map_err(|error| ReceiverBindError::new("statsd.socket", at.display(), error)));
        Ok(StatsdSockets { udp: udp.transpose()?, unix: unix.transpose()?, is_unix_first: false, reported_drops: 0 })
    }

    /// The bound address and the path.
    pub fn describe(&self) -> String {
        let udp = self.udp.as_ref().and_then(|udp| Some(udp.local_addr().ok()?.to_string()));
        let unix =
            self.unix.as_ref().and_then(|unix| Some(unix.local_addr().ok()?.as_pathname()?.display().to_string()));
        udp.into_iter().chain(unix).collect::<Vec<_>>().join(", ")
    }

    /// Returns the length and the sender of the next datagram, which is cut to the length of the buffer.
    pub async fn receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SenderAddress)> {
        self.is_unix_first = !self.is_unix_first;
        let mut buffer = ReadBuf::new(buffer);
        let sender = poll_fn(|task| match self.poll_socket(self.is_unix_first, task, &mut buffer) {
            Poll::Pending => self.poll_socket(!self.is_unix_first, task, &mut buffer),
            ready => ready,
        });
        let sender = sender.await?;
        Ok((buffer.filled().len(), sender))
    }

    /// Like `receive`, but returns `None` if no datagram is waiting.
    pub fn receive_now(&self, buffer: &mut [u8]) -> Option<(usize, SenderAddress)> {
        use rustix::net::{RecvFlags, recv, recvfrom};
        // The runtime may not have noticed the last datagrams yet, so this asks the kernel.
        if let Some(Ok((len, _, Some(sender)))) =
            self.udp.as_ref().map(|it| recvfrom(it, &mut *buffer, RecvFlags::empty()))
        {
            return Some((len, SocketAddr::try_from(sender).ok()?.ip().into()));
        }
        Some((recv(self.unix.as_ref()?, buffer, RecvFlags::empty()).ok()?.0, SenderAddress::Socket))
    }

    /// How many datagrams the kernel has dropped since the last call, because the receive buffer was full.
    pub fn take_drops(&mut self) -> u64 {
        let drops = self.udp.as_ref().and_then(node::read_udp_drops).map_or(self.reported_drops, u64::from);
        drops.saturating_sub(std::mem::replace(&mut self.reported_drops, drops))
    }

    fn poll_socket(
        &self,
        is_unix: bool,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<SenderAddress>> {
        match (&self.udp, &self.unix) {
            (_, Some(unix)) if is_unix => unix.poll_recv(task, buffer).map_ok(|()| SenderAddress::Socket),
            (Some(udp), _) if !is_unix => udp.poll_recv_from(task, buffer).map_ok(|sender| sender.ip().into()),
            _ => Poll::Pending,
        }
    }
}

/// Replaces a socket that an earlier run has left, but no other file and no socket that is in use.
fn bind_unix(path: &Path) -> io::Result<UnixDatagram> {
    let is_socket = path.symlink_metadata().is_ok_and(|file| file.file_type().is_socket());
    let is_refused = |error: io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
    if is_socket && UnixDatagram::unbound()?.connect(path).is_err_and(is_refused) {
        std::fs::remove_file(path)?;
    }
    let socket = UnixDatagram::bind(path)?;
    std::fs::set_permissions(path, Permissions::from_mode(SOCKET_MODE))?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_datagram_is_received_or_counted() {
        let mut sockets = StatsdSockets::bind(Some(([127, 0, 0, 1], 0).into()), None).unwrap();
        let sender = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let mut buffer = vec![0; 60_000];
        for _ in 0..300 {
            sender.send_to(&buffer, sockets.describe()).unwrap();
        }
        let mut dropped = 0;
        let mut received = 0;
        source_fixture::wait_for("all datagrams", || {
            received += std::iter::from_fn(|| sockets.receive_now(&mut buffer)).count() as u64;
            dropped += sockets.take_drops();
            (received + dropped == 300).then_some(())
        })
        .await;
        assert!(received > 0 && dropped > 0);
    }

    #[tokio::test]
    async fn only_an_abandoned_socket_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("statsd.sock");
        let first = bind_unix(&path).unwrap();
        assert!(bind_unix(&path).is_err());
        drop(first);
        bind_unix(&path).unwrap();
        std::fs::write(folder.path().join("file"), "").unwrap();
        assert!(bind_unix(&folder.path().join("file")).is_err());
    }
}
