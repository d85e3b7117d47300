//! The pattern of a line: how severe it is, and what it says apart from its variable words.
//!
//! Patterns are stored. A change that gives a line another one must raise `insights::SUMMARY_VERSION`. One that
//! gives it another level, kind or status must also raise [`crate::CLASS_VERSION`]. Neither is needed for a rule
//! that matches only what no earlier release has sent, such as the mark of the agent's probes.

use crate::masking::WILDCARD;
use crate::severity::LineSeverity;
use crate::text_search::{first_word, split_at_space};

/// No title has it, because `@` is masked.
const FRAME_SEPARATOR: &str = " @ ";
/// No frame has control characters.
const PRINTED_FRAME_SEPARATOR: char = '\n';

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PatternKind {
    Exception,
    /// An exception in OpenTelemetry's attributes, which the line itself need not mention.
    AttachedException,
    Message,
    /// The title is `METHOD ROUTE STATUS`, and then the cause of an error if the line has one.
    Request,
    /// Counted, but never shown: frames of stack traces, and lines beyond the limit of patterns.
    #[default]
    Untitled,
    /// A health check, a probe, a scrape, or a request for which HAProxy has no site. It has the title of a request, but
    /// does not count as one.
    Check,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinePattern {
    pub severity: LineSeverity,
    pub kind: PatternKind,
    pub title: String,
    /// Whether the program or a label states a level. Otherwise the severity is inferred.
    pub has_level: bool,
    /// The site and the masked path of a request: `wiki@file/shop/orders/<_>/pay`. The site may be missing. Empty for
    /// a status of 404. A message has its [`outcome`](LinePattern::outcome) here, and an exception
    /// its [`frame`](LinePattern::frame).
    pub endpoint: String,
    /// A reader of single lines leaves it empty. Summaries know it for exceptions.
    pub preceded_by: Option<PrecedingError>,
}

/// An error that a program has written just before an exception, for the same failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PrecedingError {
    /// The message of the logger, such as `Exception in ASGI application`.
    Header,
    /// An earlier exception of a chain.
    Cause,
}

/// Returns the title and the frame of a [`full_title`](LinePattern::full_title). The frame may be empty.
pub fn split_frame(full_title: &str) -> (&str, &str) {
    full_title.split_once(FRAME_SEPARATOR).unwrap_or((full_title, ""))
}

/// Returns the title of a message without the status or the code that a field has added to it, if it has one.
pub fn strip_stated_code(title: &str) -> Option<&str> {
    title.strip_suffix(": status <_>").or(title.strip_suffix(": code <_>"))
}

impl LinePattern {
    /// The pattern under which its lines are counted if there are too many patterns. Requests keep their status.
    pub fn overflow(&self) -> LinePattern {
        match self.request_or_check() {
            Some([.., status]) => {
                LinePattern { title: format!("{WILDCARD} {WILDCARD} {status}"), endpoint: String::new(), ..*self }
            }
            None => LinePattern { severity: self.severity, ..LinePattern::default() },
        }
    }

    /// How the work ended that a message below the level of errors reports: [`GOOD_OUTCOME`](crate::GOOD_OUTCOME), or
    /// else a short value such as an exit code. Empty if it does not say. A warning has only a bad one.
    pub fn outcome(&self) -> &str {
        if self.kind == PatternKind::Message { &self.endpoint } else { "" }
    }

    /// Where an exception was raised, as in `cart.py in total`. Empty if that is unknown.
    pub fn frame(&self) -> &str {
        if self.is_exception() { self.endpoint.split(PRINTED_FRAME_SEPARATOR).next().unwrap_or_default() } else { "" }
    }

    /// The frame that the text of its stack trace gives, as that of a logged copy does. It is a library's if the sender
    /// states another [`frame`](LinePattern::frame).
    pub fn printed_frame(&self) -> &str {
        if self.is_exception() { self.endpoint.rsplit(PRINTED_FRAME_SEPARATOR).next().unwrap_or_default() } else { "" }
    }

    /// Either frame may be empty.
    pub(crate) fn set_frames(&mut self, stated: &str, printed: &str) {
        self.endpoint.clear();
        if stated != printed {
            self.endpoint.push_str(stated);
        }
        if !self.endpoint.is_empty() && !printed.is_empty() {
            self.endpoint.push(PRINTED_FRAME_SEPARATOR);
        }
        self.endpoint.push_str(printed);
    }

    /// The title and the frame, by which reports, marks and links name an error. See [`split_frame`].
    pub fn full_title(&self) -> String {
        match self.frame() {
            "" => self.title.clone(),
            frame => [self.title.as_str(), FRAME_SEPARATOR, frame].concat(),
        }
    }

    pub fn is_error(&self) -> bool {
        self.severity == LineSeverity::Error
    }

    /// Whether it says only that a request failed, and not why.
    pub fn is_failed_request(&self) -> bool {
        self.request_or_check().is_some_and(|[.., status]| status.starts_with('5') && self.title.ends_with(status))
    }

    pub fn is_exception(&self) -> bool {
        matches!(self.kind, PatternKind::Exception | PatternKind::AttachedException)
    }

    /// Method, route and status, if it is the request of a visitor.
    pub fn request(&self) -> Option<[&str; 3]> {
        if self.kind == PatternKind::Check { None } else { self.request_or_check() }
    }

    pub fn request_or_check(&self) -> Option<[&str; 3]> {
        if !matches!(self.kind, PatternKind::Request | PatternKind::Check) {
            return None;
        }
        let (method, rest) = split_at_space(&self.title)?;
        let (route, rest) = split_at_space(rest)?;
        Some([method, route, first_word(rest).trim_end_matches(':')])
    }
}
