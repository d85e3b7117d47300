//! Receives syslog over TCP and TLS. A connection is not read while a queue of its lines is full.

use super::config::SyslogConfig;
use super::framing::{FrameSplitter, SyslogFrame};
use super::intake::{FINAL_SILENCE, MAX_FINAL_READ_TIME, SyslogBatch};
use super::tls::ListenerTls;
use crate::logs::source_thread::ROOM_POLL_INTERVAL;
use agent_core::context::{LogWriter, SourceContext};
use agent_core::outbox::OverflowPolicy;
use agent_core::status::SourceStatus;
use futures::FutureExt;
use model::TenantId;
use node::StopSignal;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsAcceptor;

const READ_BUFFER_BYTES: usize = 8 << 10;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const TLS_RELOAD_INTERVAL: Duration = Duration::from_secs(1);
/// Accepting fails at once while the process has no file descriptors left.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(250);

/// What the connections of a listener share.
pub struct TcpReceiver {
    config: SyslogConfig,
    intake: mpsc::Sender<SyslogBatch>,
    /// Only asked for room.
    queues: LogWriter,
    status: SourceStatus,
    stop: StopSignal,
}

impl TcpReceiver {
    pub fn new(
        config: &SyslogConfig,
        context: &SourceContext,
        intake: mpsc::Sender<SyslogBatch>,
        status: SourceStatus,
    ) -> Arc<TcpReceiver> {
        let queues = context.log_writer(OverflowPolicy::PauseSource);
        Arc::new(TcpReceiver { config: config.clone(), intake, queues, status, stop: context.node.stop_signal() })
    }

    pub async fn run(self: Arc<Self>, listener: TcpListener, mut tls: Option<ListenerTls>) {
        let limit = self.config.max_connections;
        let mut stop = self.stop.clone();
        let mut connections = JoinSet::new();
        let mut next_reload = Instant::now();
        loop {
            let accepted = tokio::select! {
                biased;
                Some(_) = connections.join_next() => continue,
                () = stop.wait() => break,
                accepted = listener.accept(), if connections.len() < limit => accepted,
            };
            let Some((stream, sender)) = self.check_accept(accepted).await else { continue };
            if let Some(tls) = tls.as_mut().filter(|_| Instant::now() >= next_reload) {
                next_reload = Instant::now() + TLS_RELOAD_INTERVAL;
                tls.reload().unwrap_or_else(|why| self.status.record_error(format!("syslog.tls_config: {why}")));
            }
            let acceptor = tls.as_ref().map(ListenerTls::acceptor);
            connections.spawn(Arc::clone(&self).serve(stream, sender.ip(), acceptor).boxed());
            if connections.len() == limit {
                self.status.record_error(format!("{limit} connections are open (syslog.max_connections); others wait"));
            }
        }
        drop(listener);
        while connections.join_next().await.is_some() {}
    }

    async fn check_accept<T>(&self, accepted: io::Result<T>) -> Option<T> {
        if let Err(error) = &accepted {
            self.status.record_error(format!("cannot accept a connection: {error}"));
            sleep(ACCEPT_RETRY_DELAY).await;
        }
        accepted.ok()
    }

    async fn serve(self: Arc<Self>, mut stream: TcpStream, sender: IpAddr, tls: Option<TlsAcceptor>) {
        let Some(tls) = tls else { return self.read_messages(&mut stream, sender).await };
        let mut stop = self.stop.clone();
        let handshake = tokio::select! {
            () = stop.wait() => return,
            handshake = timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)) => handshake,
        };
        match handshake.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(mut stream) => self.read_messages(&mut stream, sender).await,
            // A health check connects and closes.
            Err(error) if matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) => {}
            Err(error) => {
                self.status.record_error(format!("TLS handshake with {} failed: {error}", sender.to_canonical()))
            }
        }
    }

    async fn read_messages(&self, stream: &mut (dyn AsyncRead + Send + Unpin), sender: IpAddr) {
        let mut splitter = FrameSplitter::new(self.config.max_message_bytes);
        let mut buffer = vec![0; READ_BUFFER_BYTES];
        let mut stop = self.stop.clone();
        let mut final_deadline = None;
        while final_deadline.is_none_or(|deadline| Instant::now() < deadline) {
            let max_silence = if final_deadline.is_some() { FINAL_SILENCE } else { self.config.idle_timeout };
            let read = tokio::select! {
                () = stop.wait(), if final_deadline.is_none() => {
                    final_deadline = Some(Instant::now() + MAX_FINAL_READ_TIME);
                    continue;
                }
                read = timeout(max_silence, stream.read(&mut buffer)) => read,
            };
            let Ok(Ok(length @ 1..)) = read else { break };
            let mut frames = Vec::new();
            splitter.feed(&buffer[..length], &mut frames);
            self.deliver(sender, frames).await;
        }
        let mut frames = Vec::new();
        splitter.finish(&mut frames);
        self.deliver(sender, frames).await;
    }

    /// Returns when the queues of these messages have room for more, or the agent stops.
    async fn deliver(&self, sender: IpAddr, frames: Vec<SyslogFrame>) {
        if frames.is_empty() {
            return;
        }
        let (reply, tenants) = oneshot::channel();
        let messages = frames.into_iter().map(|frame| (sender, frame)).collect();
        // Both fail only after a failure of the queue, which ends the agent.
        let _ = self.intake.send(SyslogBatch { messages, tenants: Some(reply) }).await;
        let tenants: Vec<Option<TenantId>> = tenants.await.unwrap_or_default();
        while !self.stop.is_set() && !tenants.iter().all(|tenant| self.queues.has_room(tenant.as_ref())) {
            sleep(ROOM_POLL_INTERVAL).await;
        }
    }
}
