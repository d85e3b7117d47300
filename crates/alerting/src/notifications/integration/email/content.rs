//! The headers and the body of a mail, as they are sent.

use super::addresses::parse_address_list;
use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::message::truncate;
use jiff::Timestamp;
use lettre::message::header::{HeaderName, HeaderValue, Headers};
use lettre::message::{MultiPart, SinglePart};

/// Keeps a value without spaces within the 998 bytes of a line.
const MAX_HEADER_CHARS: usize = 500;
const ADDRESS_HEADERS: [&str; 6] = ["from", "sender", "reply-to", "to", "cc", "bcc"];
/// They describe the body, so a configuration cannot replace them.
const MIME_HEADERS: [&str; 3] = ["mime-version", "content-type", "content-transfer-encoding"];

#[derive(Default)]
pub struct MailContent {
    headers: Headers,
}

impl MailContent {
    /// Has the headers of every mail that a program sends.
    pub fn automatic(from: &str, to: &str, subject: &str, id: &str) -> Result<MailContent, NotificationError> {
        let mut content = MailContent::default();
        content.set_header("From", from)?;
        content.set_header("To", to)?;
        content.set_header("Subject", subject)?;
        content.set_header("Date", &Timestamp::now().strftime("%a, %d %b %Y %H:%M:%S +0000").to_string())?;
        content.set_header("Message-ID", id)?;
        content.set_header("Auto-Submitted", "auto-generated")?;
        Ok(content)
    }

    /// Replaces the header of this name in any letter case, unless the value is empty.
    pub fn set_header(&mut self, name: &str, value: &str) -> Result<(), NotificationError> {
        let is_among = |names: &[&str]| names.iter().any(|known| known.eq_ignore_ascii_case(name));
        let value = value.replace(char::is_control, " ").trim().to_owned();
        if value.is_empty() || is_among(&MIME_HEADERS) {
            return Ok(());
        }
        // Encoding or cutting a list of addresses like other text would break it.
        let needs_parsing = is_among(&ADDRESS_HEADERS) && (!value.is_ascii() || value.len() > MAX_HEADER_CHARS);
        let name = mail_header_name(name)?;
        self.headers.insert_raw(match needs_parsing.then(|| parse_address_list(&value)).flatten() {
            Some(list) => {
                let lines: Vec<String> = list.iter().map(ToString::to_string).collect();
                HeaderValue::dangerous_new_pre_encoded(name, value, lines.join(",\r\n "))
            }
            None => HeaderValue::new(name, truncate(value, MAX_HEADER_CHARS)),
        });
        Ok(())
    }

    /// All lines end with CRLF. An empty `text` or `html` is left out.
    pub fn format(self, text: &str, html: &str) -> Vec<u8> {
        let text = normalize_lines(text);
        let html = normalize_lines(html);
        let body = match (text.is_empty(), html.is_empty()) {
            (_, true) => SinglePart::plain(text).formatted(),
            (true, false) => SinglePart::html(html).formatted(),
            (false, false) => MultiPart::alternative_plain_html(text, html).formatted(),
        };
        [format!("{}MIME-Version: 1.0\r\n", self.headers).into_bytes(), body].concat()
    }
}

/// Some servers take a lone CR for the end of a line, and a dot after it for the end of the mail.
fn normalize_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n").replace('\0', "")
}

pub fn mail_header_name(name: &str) -> Result<HeaderName, NotificationError> {
    let valid = HeaderName::new_from_ascii(name.to_owned()).ok().filter(|_| !name.contains(char::is_control));
    valid.map_or_else(|| invalid(format!("headers: {name:?} is not the name of a header")), Ok)
}
