//! The form with which a visitor subscribes, and the small pages that follow it. None shows an address.

use super::STYLES;
use maud::{Html, html};
use page_html::render_document;

/// A page at `/status/ID/STEP`.
pub struct SubscriptionStep<'a> {
    pub heading: &'a str,
    pub text: &'a str,
    /// The label of a button that posts to the page's own URL.
    pub button: Option<&'a str>,
}

pub fn render_mail_form(id: &str) -> Html {
    html! {
        form.card.subscribe id="subscribe_form" method="post" action={ (id) "/subscribe" } {
            label for="subscribe_address" { "Get a mail about incidents and maintenance" }
            input id="subscribe_address" type="email" name="address" required maxlength="254" autocomplete="email"
                placeholder="name@example.org";
            button { "Subscribe" }
        }
    }
}

impl SubscriptionStep<'_> {
    /// `page` has the id and the title of the status page, if that is public.
    pub fn render(&self, page: Option<(&str, &str)>) -> String {
        let body = html! {
            main.step {
                @if let Some((_, title)) = page { p.lead { (title) } }
                h1 { (self.heading) }
                p { (self.text) }
                @if let Some(label) = self.button { form method="post" { button { (label) } } }
                @if let Some((id, _)) = page { p { a href={ "../" (id) } { "Go to the status page" } } }
            }
        };
        render_document(self.heading, STYLES, html! { meta name="robots" content="noindex"; }, body)
    }
}
