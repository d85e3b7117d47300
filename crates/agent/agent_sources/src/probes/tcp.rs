//! Connects, and holds a dialog that may include a TLS handshake.

use super::outcome::{CERTIFICATE_EXPIRY, FAILED_BY_PATTERN, ProbeFailure, ProbeValues};
use super::target::{DialogStep, TcpCheck};
use futures::future::select_ok;
use model::GoRegex;
use outbound::{AddressPolicy, TlsClientConfig};
use rustls::pki_types::ServerName;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;
use url::Url;

/// What is read while one line is expected.
const MAX_EXPECT_BYTES: u64 = 64 << 10;
/// The next address is tried after this long, as RFC 8305 recommends.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

type DialogStream = BufReader<Box<dyn ByteStream>>;

impl TcpCheck {
    /// With the scheme `tls` or `https`, a handshake precedes the steps.
    pub fn for_url(url: &Url, tls: TlsClientConfig, mut steps: Vec<DialogStep>) -> TcpCheck {
        if matches!(url.scheme(), "tls" | "https") {
            steps.insert(0, DialogStep::StartTls);
        }
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        TcpCheck { host, port: url.port_or_known_default().unwrap_or_default(), tls, steps }
    }

    pub async fn run(&self, policy: AddressPolicy<'_>, values: &mut ProbeValues) -> Result<(), ProbeFailure> {
        values.insert(FAILED_BY_PATTERN, 0.0);
        let addresses = resolve_host(&self.host, self.port, policy, values).await?;
        let mut stream: DialogStream = BufReader::new(Box::new(connect_to_any(&addresses).await?));

        for step in &self.steps {
            match step {
                DialogStep::Send(text) => {
                    stream.write_all(text.as_bytes()).await?;
                    stream.flush().await?;
                }
                DialogStep::StartTls => stream = self.start_tls(stream, values).await?,
                DialogStep::Expect(pattern) => {
                    if !find_line(&mut stream, pattern).await? {
                        values.insert(FAILED_BY_PATTERN, 1.0);
                        return Err(ProbeFailure::UnexpectedResponse);
                    }
                }
            }
        }

        // Servers log an error if a TLS connection ends without notice.
        let _ = stream.shutdown().await;
        Ok(())
    }

    /// Returns when the server's chain expires, trusted or not. Nothing is sent after the unverified handshake.
    pub async fn read_expiry(mut self, policy: AddressPolicy<'_>) -> Option<f64> {
        let handshake = self.steps.iter().position(|step| matches!(step, DialogStep::StartTls))?;
        self.steps.truncate(handshake + 1);
        self.tls.insecure_skip_verify = true;

        let mut values = ProbeValues::new();
        self.run(policy, &mut values).await.ok()?;
        values.remove(CERTIFICATE_EXPIRY)
    }

    async fn start_tls(&self, stream: DialogStream, values: &mut ProbeValues) -> Result<DialogStream, ProbeFailure> {
        let tls = self.tls.load().await?;
        let connector = TlsConnector::from(Arc::new(tls.client_config()?));
        let name = match tls.server_name {
            Some(name) => name,
            None => ServerName::try_from(self.host.clone()).map_err(|_| ProbeFailure::UnknownHost)?,
        };
        let stream = connector.connect(name, stream.into_inner()).await?;

        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let parsed = chain.iter().filter_map(|der| x509_parser::parse_x509_certificate(der).ok());
        if let Some(expiry) = parsed.map(|(_, certificate)| certificate.validity().not_after.timestamp()).min() {
            values.insert(CERTIFICATE_EXPIRY, expiry as f64);
        }
        Ok(BufReader::new(Box::new(stream)))
    }
}

pub async fn resolve_host(
    host: &str,
    port: u16,
    policy: AddressPolicy<'_>,
    values: &mut ProbeValues,
) -> Result<Vec<SocketAddr>, ProbeFailure> {
    let begun = Instant::now();
    let addresses = policy.resolve(host, port).await;
    values.insert("probe_dns_lookup_time_seconds", begun.elapsed().as_secs_f64());
    Ok(addresses?)
}

/// # Panics
/// If there is no address.
pub async fn connect_to_any(addresses: &[SocketAddr]) -> Result<TcpStream, ProbeFailure> {
    let mut attempts = Vec::new();
    for (position, address) in (0..).zip(addresses) {
        attempts.push(Box::pin(async move {
            if position > 0 {
                tokio::time::sleep(ATTEMPT_DELAY * position).await;
            }
            TcpStream::connect(address).await
        }));
    }
    Ok(select_ok(attempts).await?.0)
}

async fn find_line(stream: &mut DialogStream, pattern: &GoRegex) -> std::io::Result<bool> {
    let mut limited = stream.take(MAX_EXPECT_BYTES);
    let mut line = Vec::new();
    while limited.read_until(b'\n', &mut line).await? > 0 {
        if pattern.is_match(String::from_utf8_lossy(&line).trim_end_matches(['\r', '\n'])) {
            return Ok(true);
        }
        line.clear();
    }
    Ok(false)
}
