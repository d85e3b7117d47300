//! Judges a program by its messages alone, when no status says how an attempt ended.
//!
//! `observed` lists the new lines. The `book` remembers a `habit` for each message, without its text: its `traits`, and
//! when it comes (`presence`). `complaints` decides that the usual `work` fails, and `outage` that it is back.
//! `restarts` finds starts in a loop, and `doubts` what is not enough for a red tile.

mod book;
mod complaints;
mod doubts;
mod habit;
mod observed;
mod outage;
mod presence;
mod restarts;
mod traits;
pub(crate) mod wording;
mod work;

pub use observed::ObservedMessages;

use super::minutes::{DAY_MINUTES, MINUTE_SECONDS, Minute, MinuteActivity};
use super::{HealthFinding, QuotedLine, TroubleKind};
use book::{MessageBook, MessageKey};
use doubts::MessageDoubt;
use outage::{MessageOutage, OutageSign};
use restarts::StartRecord;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use traits::MessageSign;

const MAX_QUOTED_COMPLAINTS: usize = 4;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MessageRecord {
    book: MessageBook,
    outage: Option<MessageOutage>,
    starts: StartRecord,
    /// The text of the messages that a verdict may name. It is not stored, and found again while lines have it.
    #[serde(skip)]
    quotes: Vec<(MessageKey, QuotedLine)>,
}

/// What the messages of a minute say about a deploy.
#[derive(Default)]
pub struct DeploySigns {
    pub has_server_start: bool,
    /// Unlike the start of a job, that of a deploy is rare.
    pub has_rare_start: bool,
    /// The first minute of a harmless message that has just begun to recur.
    pub new_messages: Option<Minute>,
}

/// All that a review depends on, besides the lines in the book.
#[derive(Clone, Copy, PartialEq)]
pub struct ReviewInput {
    now: Minute,
    last_deploy: Option<Minute>,
    last_sample: Minute,
}

impl MessageRecord {
    /// `calm_review` is the last review, if it found no outage and the book has not changed since. It is not repeated.
    pub fn add(
        &mut self,
        minute: Minute,
        activity: &MinuteActivity,
        observed: &ObservedMessages<'_>,
        calm_review: &mut Option<ReviewInput>,
    ) -> DeploySigns {
        if activity.last_sample.is_some() {
            self.book.last_sample = minute;
        }
        if activity.lacks_titles {
            // What comes next would otherwise look new.
            self.book = MessageBook { is_probed: self.book.is_probed, ..MessageBook::default() };
            self.outage = None;
        }
        if activity.events + activity.requests.all > 0.0 {
            // An outage may have begun during the pause, and these lines may end it.
            if *calm_review != Some(self.review_input(minute - 1)) {
                self.review(minute - 1);
            }
            self.book.add(minute, activity, observed, self.outage.as_ref().map(|outage| outage.since));
        }

        if let Some(outage) = self.outage.take_if(|outage| outage.has_ended(minute, activity, &mut self.book)) {
            self.book.forget_outage(outage.since);
        }
        self.review(minute);
        *calm_review = if self.outage.is_none() { Some(self.review_input(minute)) } else { None };
        self.starts.add(minute, activity, &self.book, observed)
    }

    fn review_input(&self, now: Minute) -> ReviewInput {
        ReviewInput { now, last_deploy: self.starts.last_deploy(), last_sample: self.book.last_sample }
    }

    pub fn note_probes(&mut self) {
        self.book.is_probed = true;
    }

    /// `end` is the first minute that is not added yet.
    pub fn note_replicas(&mut self, observed: &ObservedMessages<'_>, end: Minute) {
        self.starts.note_replicas(observed, end);
    }

    /// Begins or ends an outage by what has not been logged until now.
    pub fn review(&mut self, now: Minute) {
        if let Some(outage) = self.outage.take_if(|outage| outage.has_calmed_down(now)) {
            self.book.forget_outage(outage.since);
        }
        if self.outage.is_none()
            && let Some(diagnosis) = complaints::diagnose(&self.book, now, self.starts.last_deploy())
        {
            self.outage = Some(MessageOutage::begin(diagnosis, &mut self.book));
        }
    }

    /// The complaints of the outage stay in the book. Those that go on are then usual.
    pub fn end_outages(&mut self, now: Minute) {
        self.starts.end_outages();
        if let Some(outage) = self.outage.take() {
            self.book.accept_outage(outage.since, now);
        }
    }

    /// Looks for the text of the messages that a verdict may name.
    pub fn find_quotes(&mut self, observed: &ObservedMessages<'_>, now: Minute) {
        let doubt = doubts::find_doubt(&self.book, now);
        let mut keys = Vec::from_iter(self.outage.iter().map(|outage| outage.cause));
        keys.extend(doubt.map(|doubt| doubt.key()));

        // In a quiet program, the outage can show long after the last round that has read its cause.
        let mut complaints = Vec::from_iter(self.book.habits.iter().filter(|(_, habit)| habit.history.is_some()));
        complaints.sort_unstable_by_key(|(_, habit)| Reverse(habit.last_ns));
        keys.extend(complaints.iter().take(MAX_QUOTED_COMPLAINTS).map(|(key, _)| **key));
        keys.sort_unstable();
        keys.dedup();

        let mut quotes = Vec::new();
        for key in keys {
            let newest = self.book.habits.get(&key).and_then(|habit| observed.find_quote(key, habit));
            quotes.extend(newest.or_else(|| self.quote_of(key).cloned()).map(|quote| (key, quote)));
        }
        self.quotes = quotes;
    }

    pub fn keep_quotes_of(&mut self, other: &MessageRecord) {
        self.quotes.clone_from(&other.quotes);
    }

    fn quote_of(&self, key: MessageKey) -> Option<&QuotedLine> {
        self.quotes.iter().find(|(known, _)| *known == key).map(|(_, quote)| quote)
    }

    /// Whether an outage has had a failure in the minute that was added last.
    pub fn fails_in(&self, minute: Minute) -> bool {
        self.outage.as_ref().is_some_and(|outage| outage.last_failure == minute)
    }

    pub fn find_restarts(&self, now: Minute) -> Option<HealthFinding> {
        self.starts.find_failure(&self.book, now)
    }

    pub fn last_server_start(&self) -> Option<Minute> {
        let starts = self.book.habits.values().filter(|habit| habit.traits.has(MessageSign::ServerStart));
        starts.map(|habit| habit.burst.last).max()
    }

    pub fn find_bad_beginning(&self, now: Minute, is_unserved: bool) -> Option<HealthFinding> {
        self.book.find_bad_beginning(now, is_unserved)
    }

    pub fn find_failure(&self, now: Minute) -> Option<HealthFinding> {
        let outage = self.outage.as_ref()?;
        let finding = |text| HealthFinding::new(TroubleKind::Errors, outage.since * MINUTE_SECONDS, text);
        let Some(quote) = self.quote_of(outage.cause) else {
            return Some(finding("its work failed, and no line has shown a success since".to_owned()));
        };

        let exception = line_reading::exception_name(&quote.title).unwrap_or("error");
        let introduction = match outage.sign {
            OutageSign::NewException if now - outage.since < DAY_MINUTES / 2 => {
                return Some(finding(format!("it raises a new {exception}")));
            }
            OutageSign::NewException => return Some(finding(format!("it keeps raising {exception}"))),
            OutageSign::Complaints if outage.goes_on(now) => "it keeps logging",
            OutageSign::Complaints => "no line has shown a success since",
            OutageSign::LastWords => "its work stopped after",
            OutageSign::FailedRun => "its last run failed with",
        };
        let mut text = format!("{introduction} \"{}\"", quote.headline);
        if let Some(outcome) = &quote.bad_outcome {
            text += &format!(" with the result {outcome}");
        }
        Some(HealthFinding { names_cause: true, quote: Some(quote.clone()), ..finding(text) })
    }

    pub fn find_doubt(&self, now: Minute) -> Option<String> {
        let doubt = doubts::find_doubt(&self.book, now)?;
        let headline = &self.quote_of(doubt.key())?.headline;
        Some(match doubt {
            MessageDoubt::Recurs(_) => format!("it keeps logging \"{headline}\""),
            MessageDoubt::IsMissing(_) => format!("it no longer logs \"{headline}\""),
        })
    }

    pub fn memory_bytes(&self) -> usize {
        let of_quotes = self.quotes.iter().map(|(_, quote)| quote.headline.len() + quote.title.len());
        self.book.habits.values().map(|habit| habit.memory_bytes()).chain(of_quotes).sum()
    }
}
