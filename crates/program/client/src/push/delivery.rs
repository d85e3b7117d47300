//! Sends batches in order, each until it is stored or rejected, or the deadline has passed.

use super::batch::PushBatch;
use super::report::{OngoingProblem, PushReporter, PushTotals};
use super::server::{PushAnswer, PushServer};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

/// Pause between retries if the server at the address does not seem to be Ouro.
const MISDIRECTED_PAUSE: Duration = Duration::from_secs(5);

/// When the input ended, and how long the server has to respond from then on. `None` while there may be more input.
pub type PushDeadline = Option<(Instant, Duration)>;

/// Why a batch was not stored.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DeliveryAbandoned(pub String);

pub struct BatchDelivery {
    server: PushServer,
    report: PushReporter,
    ending: watch::Receiver<PushDeadline>,
    /// Describes what happens to new lines while the server is unreachable.
    meanwhile: String,
    unreachable: OngoingProblem,
    /// When the server last stored or rejected something.
    last_progress: Instant,
    pub totals: PushTotals,
}

impl BatchDelivery {
    pub fn new(
        server: PushServer,
        report: PushReporter,
        ending: watch::Receiver<PushDeadline>,
        meanwhile: &str,
    ) -> BatchDelivery {
        let unreachable = OngoingProblem::default();
        let last_progress = Instant::now();
        let totals = PushTotals::default();
        BatchDelivery { server, report, ending, meanwhile: meanwhile.to_owned(), unreachable, last_progress, totals }
    }

    /// Reports an unreachable server before there are lines to send.
    pub async fn probe(&mut self) {
        if let Err(why) = self.server.probe().await
            && self.unreachable.should_report()
        {
            self.report.print_message(&format!("{why}: {}", self.meanwhile));
        }
    }

    /// Sends a batch until it is stored or rejected. Retries send the same body, so that nothing is stored twice.
    pub async fn deliver(&mut self, batch: &PushBatch) -> Result<(), DeliveryAbandoned> {
        let mut last = format!("{} did not respond", self.server.address);
        loop {
            let answer = tokio::select! {
                answer = self.server.push(batch) => answer,
                () = wait_until_deadline(self.ending.clone(), self.last_progress) => return Err(DeliveryAbandoned(last)),
            };
            let (why, after) = match answer {
                PushAnswer::Stored => return self.record_success(batch, 0, ""),
                PushAnswer::Refused { entries, why } => return self.record_success(batch, entries, &why),
                PushAnswer::TooLarge { why } => return self.deliver_halves(batch, &why).await,
                PushAnswer::Later { why, after } => (why, after),
                PushAnswer::Misdirected { why } => (why, MISDIRECTED_PAUSE),
            };
            if self.unreachable.should_report() {
                self.report.print_message(&format!("{why}: {}", self.meanwhile));
            }
            last = why;
            tokio::select! {
                () = sleep(after) => {}
                () = wait_until_deadline(self.ending.clone(), self.last_progress) => return Err(DeliveryAbandoned(last)),
            }
        }
    }

    async fn deliver_halves(&mut self, batch: &PushBatch, why: &str) -> Result<(), DeliveryAbandoned> {
        let Some(halves) = batch.split_in_half() else { return self.record_success(batch, batch.entries, why) };
        for half in &halves {
            Box::pin(self.deliver(half)).await?;
        }
        Ok(())
    }

    fn record_success(&mut self, batch: &PushBatch, refused: u64, why: &str) -> Result<(), DeliveryAbandoned> {
        self.last_progress = Instant::now();
        if let Some(time) = self.unreachable.resolve() {
            self.report.print_message(&format!("{} responds again, after {} s", self.server.address, time.as_secs()));
        }
        let refused = refused.min(batch.entries);
        if refused > 0 {
            let (first, last) = batch.lines;
            let lines =
                if first == last { format!("line {first}") } else { format!("of lines {first} to {last}, {refused}") };
            self.report.print_message(&format!("{lines} refused: {why}"));
        }
        self.totals.refused += refused;
        self.totals.joined += batch.joined;
        self.totals.add(batch.entries - refused, batch.undated.min(batch.entries - refused), batch.times);
        self.report.show_totals(&self.totals);
        Ok(())
    }
}

/// Returns after the input has ended and the server has accepted nothing for the maximum wait.
async fn wait_until_deadline(mut ending: watch::Receiver<PushDeadline>, progress: Instant) {
    loop {
        let end = *ending.borrow_and_update();
        let changed = async {
            if ending.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        };
        match end {
            None => changed.await,
            Some((since, wait)) => tokio::select! {
                () = changed => {}
                () = sleep_until(since.max(progress) + wait) => return,
            },
        }
    }
}
