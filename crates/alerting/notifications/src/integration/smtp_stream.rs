//! Bounds what a mail server can send. Tenants choose their servers, and lettre 0.11.23 buffers a line of any length.
#![allow(deprecated, reason = "only `AsyncNetworkStream` offers TLS from the start below a wrapper")]

use futures::io::{AsyncRead as _, AsyncReadExt, AsyncWrite as _, Take};
use lettre::transport::smtp::Error;
use lettre::transport::smtp::client::{AsyncNetworkStream, AsyncTokioStream, TlsParameters};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const MAX_RECEIVED_BYTES: u64 = 1 << 20;

#[derive(Debug)]
pub struct BoundedSmtpStream(Take<AsyncNetworkStream>);

impl BoundedSmtpStream {
    pub async fn connect(
        addresses: &[SocketAddr],
        timeout: Duration,
        tls: Option<TlsParameters>,
    ) -> Result<Self, Error> {
        Ok(Self(
            AsyncNetworkStream::connect_tokio1(addresses, Some(timeout), tls, None).await?.take(MAX_RECEIVED_BYTES),
        ))
    }
}

impl AsyncTokioStream for BoundedSmtpStream {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.0.get_ref().peer_addr()
    }
}

impl AsyncRead for BoundedSmtpStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, out.initialize_unfilled()).map_ok(|count| out.advance(count))
    }
}

impl AsyncWrite for BoundedSmtpStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(self.0.get_mut()).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.0.get_mut()).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(self.0.get_mut()).poll_close(cx)
    }
}
