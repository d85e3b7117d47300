//! What the words of a message suggest, in any program. Words alone never decide a verdict.
//!
//! No stored pattern depends on these lists, unlike on those of `formats.txt`. A record keeps its reading of a message.

use line_reading::{LinePattern, LineSeverity, TitleMeaning, is_client_fault};
use regex::bytes::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;

static FAILURE_WORDS: LazyLock<Regex> = LazyLock::new(|| {
    compile_words(&[
        "error|fatal|fail(s|ed|ing|ure)?|cannot|can ?not|can't|couldn't|could not|unable|unsuccessful|timed out",
        "denied|refus(ed|ing)|unavailable|unreachable|unhealthy|killed|crashed|aborted|corrupt(ed)?|exhausted",
        "no such file|gave up|giving up|not (responding|reachable|permitted)|is (down|full|dead)|has expired",
    ])
});
/// Healthy programs use these too.
static SETBACK_WORDS: LazyLock<Regex> = LazyLock::new(|| {
    compile_words(&[
        r"not|\w+n't|\w+fail(ed|ure)?|\w+error|err|exception|problem|time-?out|expired?|exceed(s|ed)|too \w+|limit reached",
        r"bad|wrong|invalid|illegal|incorrect|mismatch|missing|insufficient|abnormal(ly)?|broken|lost|dead|offline|locked",
        r"un(known|expected(ly)?|supported|recogni[sz]ed|authori[sz]ed|trusted|deliverable|defined)|forbidden|deny",
        r"reject(ed|ing)?|defer(red|ring|ral)?|bounced?|discard(ed|ing)|dropping|suspended|abort(ing)?|reset|nack|nak",
        r"retry(ing)?|reconnect(ing)?|requeue(d|ing)|try(ing)? again|back(ing)?[ -]?off|out of|non-?zero",
        r#"no (such|response|reply|answer|route|connection|valid|free|usable|\w+ (available|left))|(success|ok)"?[=:] ?false"#,
    ])
});
/// Counters, settings and denials that contain the words above.
static HARMLESS_PHRASES: LazyLock<Regex> = LazyLock::new(|| {
    compile(&[
        r#"\w+(=|": ?)(<_>|""|null|<?nil>?|none)|, <_> \w+(,|\)|\.?$)|, \w+: <_>(,|\)|$)"#,
        r"\b(no|without) ?(error|failure|problem)|error: (none|null|<?nil|success)|idle time-?out|unknown\[",
        r"\bnot (modified|changed|needed)",
    ])
});
static SUCCESS_WORDS: LazyLock<Regex> = LazyLock::new(|| {
    compile_words(&["ok|success(ful(ly)?)?|succeeded|done|completed?|delivered|processed|saved|stored"])
});
static PARTING_WORDS: LazyLock<Regex> = LazyLock::new(|| compile_words(&["gave up|exiting|aborting|quitting"]));
/// These faults last until somebody acts.
static DISK_FAULT: LazyLock<Regex> = LazyLock::new(|| compile(&["no space left|read-only file system"]));
/// What a program itself depends on.
static RESOURCE_WORDS: LazyLock<Regex> = LazyLock::new(|| {
    compile_words(&[
        r"upstream|backend|connect(ing|ion)? to|(to|not|cannot|can't) (connect|open|create|load|bind|resolve)",
        r"config(uration)?|disk|storage|read-?only|deferred|unreachable|unavailable|has expired|certificate (is )?expired|expired certificate",
        r"(to|with|by|from) (the )?(server|broker|master|primary|leader|database)",
    ])
});
/// What a careless or hostile client causes.
static MISTAKE_WORDS: LazyLock<Regex> = LazyLock::new(|| {
    compile_words(&[
        r"auth|authenticat\w+|password|login|credentials|(un|not )authori[sz]ed|authori[sz]ation|access denied",
        r"handshak\w+|(ssl|tls)[_ ]accept|wrong version number|protocol|malformed|syntax|parser? error|duplicate (key|entry)",
        r"client sent|no shared cipher|unknown ca|not allowed|permissions? violation",
        r"(bad|invalid|illegal|unknown|unrecogni[sz]ed|unexpected|unsupported|incomplete|no such|pars(e|ing)) (\w+ ){0,3}(user|client|command|request|method|packet|header|greeting|magic|frame)",
    ])
});
/// In a server's log, these are about a client unless the message names a resource.
static CONNECTION_WORDS: LazyLock<Regex> =
    LazyLock::new(|| compile_words(&["conn(ection)?|socket|session|query|packet|ssl|tls|read(ing)?|recv"]));
static HANG_UP: LazyLock<Regex> =
    LazyLock::new(|| compile(&[r"reset by peer|broken pipe|\beof\b|ECONNRESET|EPIPE|client (has )?(gone|went) away"]));

fn compile(phrases: &[&str]) -> Regex {
    RegexBuilder::new(&phrases.join("|")).unicode(false).case_insensitive(true).build().expect("a valid constant")
}

/// An underscore separates words too.
fn compile_words(words: &[&str]) -> Regex {
    compile(&[&format!(r"(\b|_)({})(\b|_)", words.join("|"))])
}

/// The gravest comes last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MessageTone {
    Neutral,
    /// A warning, or a word such as "retrying".
    Setback,
    /// Both of these, or a bad outcome.
    Complaint,
    /// An error, or a word such as "failed".
    Failure,
    SystemFault,
}

/// What a message is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageSubject {
    ClientMistake,
    /// A client or its request, whoever is at fault.
    Client,
    /// Something that the program depends on.
    Resource,
    Other,
}

pub fn tone_of(pattern: &LinePattern) -> MessageTone {
    let words = HARMLESS_PHRASES.replace_all(pattern.title.as_bytes(), b" ");
    let is_warning = pattern.severity == LineSeverity::Warning;
    let is_fatal = pattern.is_error() && pattern.title.contains("FATAL");

    if pattern.severity == LineSeverity::Debug {
        return if FAILURE_WORDS.is_match(&words) { MessageTone::Complaint } else { MessageTone::Neutral };
    }
    if is_fatal || TitleMeaning::SystemFault.is_in(&pattern.title) {
        return MessageTone::SystemFault;
    }
    if pattern.is_exception() && !pattern.is_error() {
        return MessageTone::Complaint;
    }
    if pattern.is_error() || FAILURE_WORDS.is_match(&words) {
        return MessageTone::Failure;
    }
    match (is_warning, SETBACK_WORDS.is_match(&words) || is_objection(pattern)) {
        (true, true) => MessageTone::Complaint,
        (false, false) => MessageTone::Neutral,
        _ => MessageTone::Setback,
    }
}

pub fn subject_of(pattern: &LinePattern) -> MessageSubject {
    let title = &pattern.title;
    if is_client_fault(title) {
        MessageSubject::ClientMistake
    } else if names_resource(title) {
        MessageSubject::Resource
    } else if is_hang_up(title) || (!pattern.is_exception() && MISTAKE_WORDS.is_match(title.as_bytes())) {
        MessageSubject::ClientMistake
    } else if TitleMeaning::Visitor.is_in(title) || CONNECTION_WORDS.is_match(title.as_bytes()) {
        MessageSubject::Client
    } else {
        MessageSubject::Other
    }
}

fn names_resource(title: &str) -> bool {
    TitleMeaning::SystemFault.is_in(title)
        || TitleMeaning::Outgoing.is_in(title)
        || RESOURCE_WORDS.is_match(title.as_bytes())
}

/// Whether a message only says that a client has left.
pub fn is_hang_up(title: &str) -> bool {
    HANG_UP.is_match(title.as_bytes()) && !names_resource(title)
}

/// Returns the offset after the last word that names a failure or a setback, unless its count is zero.
pub fn find_last_complaint(text: &str) -> Option<usize> {
    let words = FAILURE_WORDS.find_iter(text.as_bytes()).chain(SETBACK_WORDS.find_iter(text.as_bytes()));
    words.filter(|word| !text[..word.start()].ends_with(" 0 ")).map(|word| word.end()).max()
}

pub fn reports_success(title: &str) -> bool {
    SUCCESS_WORDS.is_match(title.as_bytes())
}

pub fn names_disk_fault(title: &str) -> bool {
    DISK_FAULT.is_match(title.as_bytes())
}

pub fn announces_exit(title: &str) -> bool {
    PARTING_WORDS.is_match(title.as_bytes())
}

/// Whether a message could be all that a program prints when it gives up before its logger is set up.
pub fn is_objection(pattern: &LinePattern) -> bool {
    !pattern.has_level && TitleMeaning::Objection.is_in(&pattern.title)
}
