//! The mails to subscribers, as plain text.

use super::events::{describe_affected, describe_time, event_anchor, event_title, notice_title, update_title};
use super::feed::choose_excerpt;
use crate::definition::PageNoticeKind;
use crate::news::PageNews;
use crate::view::PageView;
use alerting::notifications::PlainMail;
use page_html::format::format_time;
use xxhash_rust::xxh3::xxh3_128;

/// What the links in the mails to one address are made of.
pub struct MailLinks<'a> {
    pub base_url: &'a str,
    pub page_id: &'a str,
    pub secret: &'a str,
}

impl MailLinks<'_> {
    /// It has nothing that the visitor has written, because the address may be that of a stranger.
    pub fn render_confirmation(&self, view: &PageView, to: String) -> PlainMail {
        let page_url = self.page_url();
        let paragraphs = [
            format!("Someone has entered your address on this status page:\n{page_url}"),
            format!(
                "To get mails about its incidents and maintenance, confirm it within a day:\n{page_url}/confirm?key={}",
                self.secret
            ),
            "If that was not you, ignore this mail. Nothing changes unless you confirm.".to_owned(),
        ];
        self.compose("confirmation", to, format!("[{}] Confirm your subscription", view.title), &paragraphs)
    }

    pub fn render_news(&self, view: &PageView, news: &PageNews<'_>, to: String) -> PlainMail {
        let PageNews { event, update, mark, time } = *news;
        let title = match update {
            _ if event.is_planned => event_title(event).to_owned(),
            None => notice_title(event.kind).to_owned(),
            Some(update) if update.is_end && event.kind != PageNoticeKind::Incident => {
                format!("{} ended", notice_title(event.kind))
            }
            Some(update) => update_title(event, update).to_owned(),
        };
        let when = if event.is_planned { describe_time(event) } else { format_time(time) };

        let mut paragraphs = vec![format!("{title}\n{when}")];
        if let Some(update) = update {
            paragraphs.push(update.text.clone());
            paragraphs.push(format!("First reported on {}:\n{}", format_time(event.start), event.text));
        } else {
            paragraphs.push(event.text.clone());
        }
        paragraphs.extend(describe_affected(view, event));
        paragraphs.push(format!("Current status:\n{}#{}", self.page_url(), event_anchor(event)));

        let subject = format!("[{}] {title}: {}", view.title, choose_excerpt(&event.text));
        self.compose(&format!("{} {mark} {time}", event.id), to, subject, &paragraphs)
    }

    /// `name` tells the mail from all others to this address.
    fn compose(&self, name: &str, to: String, subject: String, paragraphs: &[String]) -> PlainMail {
        let unsubscribe_url = format!("{}/unsubscribe?key={}", self.page_url(), self.secret);
        let mut text = String::new();
        for paragraph in paragraphs.iter().filter(|paragraph| !paragraph.trim().is_empty()) {
            text += &format!("{}\n\n", paragraph.trim());
        }
        text += &format!("Unsubscribe:\n{unsubscribe_url}\n");
        PlainMail { id: xxh3_128(format!("{} {name}", self.secret).as_bytes()), to, subject, text, unsubscribe_url }
    }

    fn page_url(&self) -> String {
        format!("{}/status/{}", self.base_url, self.page_id)
    }
}
