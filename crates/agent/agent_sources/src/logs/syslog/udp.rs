//! Receives syslog over UDP, and counts the datagrams that the kernel drops.

use super::config::SyslogConfig;
use super::framing::SyslogFrame;
use super::intake::{MAX_FINAL_READ_TIME, SyslogBatch};
use agent_core::context::SourceContext;
use agent_core::status::{SourceStatus, StatusBoard};
use node::{StopSignal, read_udp_drops};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

const MAX_DATAGRAM_BYTES: usize = 64 << 10;
pub const SOCKET_BUFFER_BYTES: usize = 8 << 20;
const BATCH_BYTES: usize = 32 << 10;
/// What a message takes in a batch besides its text.
const MESSAGE_OVERHEAD_BYTES: usize = 64;
/// Drops are looked up this long after a datagram, so never while the socket is idle.
const DROP_CHECK_DELAY: Duration = Duration::from_secs(2);

pub struct UdpReceiver {
    socket: UdpSocket,
    buffer: Vec<u8>,
    max_message_bytes: usize,
    intake: mpsc::Sender<SyslogBatch>,
    counted_drops: u32,
    board: StatusBoard,
    status: SourceStatus,
    stop: StopSignal,
}

impl UdpReceiver {
    pub fn new(
        socket: UdpSocket,
        config: &SyslogConfig,
        context: &SourceContext,
        intake: mpsc::Sender<SyslogBatch>,
        status: SourceStatus,
    ) -> UdpReceiver {
        UdpReceiver {
            socket,
            buffer: vec![0; MAX_DATAGRAM_BYTES],
            max_message_bytes: config.max_message_bytes,
            intake,
            counted_drops: 0,
            board: context.status.clone(),
            status,
            stop: context.node.stop_signal(),
        }
    }

    pub async fn run(mut self) {
        let mut drop_check = None;
        loop {
            tokio::select! {
                () = self.stop.wait() => break,
                () = sleep_until(drop_check.unwrap_or_else(Instant::now)), if drop_check.is_some() => {
                    drop_check = None;
                    self.count_drops();
                }
                Ok(()) = self.socket.readable() => {
                    drop_check.get_or_insert_with(|| Instant::now() + DROP_CHECK_DELAY);
                    self.forward_batch().await;
                }
            }
        }
        let deadline = Instant::now() + MAX_FINAL_READ_TIME;
        while Instant::now() < deadline && self.forward_batch().await {}
        self.count_drops();
    }

    /// Passes on datagrams that have arrived. Returns whether there may be more.
    async fn forward_batch(&mut self) -> bool {
        let mut messages = Vec::new();
        let mut batch_bytes = 0;
        while batch_bytes < BATCH_BYTES
            && let Ok((length, sender)) = self.socket.try_recv_from(&mut self.buffer)
        {
            let frame = SyslogFrame::from_datagram(&self.buffer[..length], self.max_message_bytes);
            batch_bytes += frame.bytes.len() + MESSAGE_OVERHEAD_BYTES;
            if !frame.bytes.is_empty() {
                messages.push((sender.ip(), frame));
            }
        }
        if messages.is_empty() {
            tokio::task::consume_budget().await;
        } else {
            // This fails only after a failure of the queue, which ends the agent.
            let _ = self.intake.send(SyslogBatch { messages, tenants: None }).await;
        }
        batch_bytes >= BATCH_BYTES
    }

    fn count_drops(&mut self) {
        let Some(drops) = read_udp_drops(&self.socket).filter(|drops| *drops != self.counted_drops) else { return };
        let new_drops = drops.wrapping_sub(std::mem::replace(&mut self.counted_drops, drops));
        self.board.count_lost_rows(None, "datagram_dropped", new_drops.into());
        self.status
            .record_error(format!("the kernel dropped {new_drops} datagrams; raise net.core.rmem_max, or use TCP"));
    }
}
