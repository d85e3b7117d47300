//! `ouro login`: a Unix socket in the data folder, at which the server's own user and root get in as the administrator.
//!
//! They can read all data anyway. A request from the loopback interface would prove nothing: it may come from a proxy.

use crate::accounts::issuing::{NewCredential, issue_link};
use crate::gate::{AccessError, AccessGate};
use control::credentials::CredentialKind;
use node::ProcessNode;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::{sleep, timeout};

const SOCKET_NAME: &str = "login.sock";
const TOKEN_LIFETIME: Duration = Duration::from_hours(12);
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(30);
const ERROR_PAUSE: Duration = Duration::from_millis(100);

/// The one byte that a client sends. The answer is a `Result<String, String>` as JSON.
#[derive(Debug, Clone, Copy)]
#[repr(u8)]
pub enum LoginRequest {
    Link = b'l',
    Token = b't',
}

/// The reason for which the server has issued no credential.
#[derive(Debug, serde::Deserialize, thiserror::Error)]
#[error("{0}")]
pub struct LoginRefusal(String);

/// Asks the server that uses this data folder.
pub async fn request_login(data: &Path, request: LoginRequest) -> io::Result<Result<String, LoginRefusal>> {
    let mut stream = UnixStream::connect(data.join(SOCKET_NAME)).await?;
    stream.write_u8(request as u8).await?;
    let mut answer = Vec::new();
    timeout(EXCHANGE_TIMEOUT, stream.read_to_end(&mut answer)).await??;
    Ok(serde_json::from_slice(&answer)?)
}

/// Answers requests until the stop signal. The caller holds the lock of the data folder.
pub fn listen(gate: Arc<AccessGate>, data: &Path, own_url: String, node: &ProcessNode) -> io::Result<()> {
    let path = data.join(SOCKET_NAME);
    // A crash leaves the socket behind.
    let _ = std::fs::remove_file(&path);
    let listener = UnixListener::bind(&path)?;
    std::fs::set_permissions(&path, Permissions::from_mode(0o600))?;
    let socket = LoginSocket { owner: path.metadata()?.uid(), path, listener, gate, own_url };
    node.spawn_until_stop("access: login", async move {
        loop {
            if let Err(error) = socket.answer_next().await {
                tracing::warn!(%error, "`ouro login` failed");
                sleep(ERROR_PAUSE).await;
            }
        }
    });
    Ok(())
}

struct LoginSocket {
    path: PathBuf,
    owner: u32,
    listener: UnixListener,
    gate: Arc<AccessGate>,
    own_url: String,
}

impl LoginSocket {
    async fn answer_next(&self) -> io::Result<()> {
        let (mut stream, _) = self.listener.accept().await?;
        // Someone may have connected before the permissions were set.
        if ![0, self.owner].contains(&stream.peer_cred()?.uid()) {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let answer = match timeout(EXCHANGE_TIMEOUT, stream.read_u8()).await?? {
            byte if byte == LoginRequest::Link as u8 => issue_link(&self.gate, &self.own_url).await,
            byte if byte == LoginRequest::Token as u8 => self.issue_token().await,
            _ => return Err(io::ErrorKind::InvalidInput.into()),
        };
        stream.write_all(&serde_json::to_vec(&answer.map_err(|error| error.to_string()))?).await
    }

    async fn issue_token(&self) -> Result<String, AccessError> {
        let token = NewCredential::for_local_owner(CredentialKind::Token, "login", TOKEN_LIFETIME);
        Ok(token.issue(&self.gate).await?.expose().to_owned())
    }
}

impl Drop for LoginSocket {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.path);
    }
}
