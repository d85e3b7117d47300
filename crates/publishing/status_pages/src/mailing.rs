//! Mail to the visitors who have subscribed to a page. ../ARCHITECTURE.md has the design.
//!
//! - `records` has what is stored of an `address`.
//! - `subscribing` has the calls of visitors.
//! - `outbox` takes the mails that are due, and records how they went.

pub mod address;
pub mod outbox;
pub mod records;
pub mod subscribing;
#[cfg(test)]
mod tests;

use alerting::notifications::MailSender;

/// What the operator has set up.
pub struct PageMailer {
    pub sender: MailSender,
    /// Where visitors reach Ouro, without a final slash. It comes from the settings, and never from a request.
    pub base_url: String,
}
