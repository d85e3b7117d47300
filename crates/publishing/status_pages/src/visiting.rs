//! The calls of visitors who subscribe. All other requests of visitors only take [`crate::PageFiles`].

use crate::error::PageError;
use crate::mailing::subscribing::PageSubscriptions;
use crate::publisher::PublishedPages;
use crate::render::subscription::SubscriptionStep;
use model::clock::unix_millis;
use page_html::add_server_notice;
use std::net::IpAddr;

impl PublishedPages {
    /// Has a link mailed to the address, unless its mailbox has had too many. The result does not tell which.
    pub async fn sign_up(&self, page_id: &str, address: &str, client: IpAddr) -> Result<(), PageError> {
        self.check_mail_form(page_id)?;
        PageSubscriptions { edits: &self.edits(), page_id, now_ms: unix_millis() }.sign_up(address, client).await
    }

    /// Returns false if the link with this secret is no longer valid.
    pub async fn confirm_signup(&self, page_id: &str, secret: &str) -> Result<bool, PageError> {
        self.check_mail_form(page_id)?;
        PageSubscriptions { edits: &self.edits(), page_id, now_ms: unix_millis() }.confirm(secret).await
    }

    /// Returns false if no address has this secret.
    pub async fn unsubscribe(&self, page_id: &str, secret: &str) -> Result<bool, PageError> {
        PageSubscriptions { edits: &self.edits(), page_id, now_ms: unix_millis() }.unsubscribe(secret).await
    }

    pub fn render_step(&self, page_id: &str, step: &SubscriptionStep<'_>) -> String {
        let page = self.registry().find(page_id).filter(|page| page.is_public);
        let names = page.as_ref().map(|page| (page.id.as_str(), page.definition.title.as_str()));
        add_server_notice(step.render(names), self.server_notice())
    }

    fn check_mail_form(&self, page_id: &str) -> Result<(), PageError> {
        match self.registry().find(page_id) {
            Some(page) if page.has_mail_form => Ok(()),
            None if !self.has_loaded() => Err(PageError::Late),
            _ => Err(PageError::NotFound),
        }
    }
}
