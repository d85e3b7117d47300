//! The messages of a head's answer.
//!
//! An unread answer occupies one of the leader's permits (`ingester.reads`), and a part of the connection's window. A
//! query of many tenants could use up either with the answers that it has not reached yet, and then wait for another
//! one forever. So its answers are received into memory when it leaves them unread.

use crate::error::QueryError;
use crate::read_control::read_budget::MemoryCharge;
use futures::FutureExt;
use model::Reason;
use node::AbortOnDrop;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::SendTimeoutError;
use tonic::Streaming;
use transport::v1::SelectReply;

/// Far below the time for which a read waits for a permit.
const MAX_UNREAD_TIME: Duration = Duration::from_millis(100);

/// `None` is the end of the answer.
type HeadMessage = Result<Option<SelectReply>, QueryError>;

pub struct HeadMessages {
    source: MessageSource,
    /// Received, and not taken yet.
    arrived: Option<HeadMessage>,
}

enum MessageSource {
    Leader(Box<Streaming<SelectReply>>),
    Relay { messages: mpsc::Receiver<HeadMessage>, _task: AbortOnDrop<()> },
    Ended,
}

impl HeadMessages {
    /// The leader waits until the messages are read.
    pub fn direct(stream: Streaming<SelectReply>) -> HeadMessages {
        HeadMessages { source: MessageSource::Leader(Box::new(stream)), arrived: None }
    }

    /// The leader waits only briefly. The messages that are still unread then are added to `charge`.
    pub fn relayed(mut stream: Streaming<SelectReply>, charge: MemoryCharge) -> HeadMessages {
        let arrived = receive(&mut stream).now_or_never();
        if arrived.as_ref().is_some_and(is_last) {
            return HeadMessages { source: MessageSource::Ended, arrived };
        }
        let (sender, messages) = mpsc::channel(1);
        let task = AbortOnDrop(tokio::spawn(relay(stream, sender, charge)));
        HeadMessages { source: MessageSource::Relay { messages, _task: task }, arrived }
    }

    pub async fn next_message(&mut self) -> HeadMessage {
        self.wait_for_message().await;
        self.arrived.take().unwrap_or(Ok(None))
    }

    /// Can be cancelled without losing a message.
    pub async fn wait_for_message(&mut self) {
        if self.arrived.is_some() {
            return;
        }
        let stopped = || Err(QueryError::new(Reason::Internal, "the answer of a head stopped unexpectedly"));
        let message = match &mut self.source {
            MessageSource::Leader(stream) => receive(stream).await,
            MessageSource::Relay { messages, .. } => messages.recv().await.unwrap_or_else(stopped),
            MessageSource::Ended => Ok(None),
        };
        if is_last(&message) {
            self.source = MessageSource::Ended;
        }
        self.arrived = Some(message);
    }
}

async fn receive(stream: &mut Streaming<SelectReply>) -> HeadMessage {
    Ok(stream.message().await?)
}

fn is_last(message: &HeadMessage) -> bool {
    !matches!(message, Ok(Some(_)))
}

async fn relay(mut stream: Streaming<SelectReply>, sender: mpsc::Sender<HeadMessage>, mut charge: MemoryCharge) {
    let mut unread = loop {
        let message = receive(&mut stream).await;
        let has_ended = is_last(&message);
        match sender.send_timeout(message, MAX_UNREAD_TIME).await {
            Ok(()) if !has_ended => {}
            Ok(()) | Err(SendTimeoutError::Closed(_)) => return,
            Err(SendTimeoutError::Timeout(message)) => break vec![message],
        }
    };

    while !unread.last().is_some_and(is_last) {
        let message = receive(&mut stream).await;
        unread.push(message.and_then(|reply| {
            charge.add(reply.as_ref().map_or(0, prost::Message::encoded_len))?;
            Ok(reply)
        }));
    }
    drop(stream);

    for message in unread {
        if sender.send(message).await.is_err() {
            return;
        }
    }
}
