//! Pages that the server renders, for readers without an account or JavaScript. `maud` escapes every inserted value.

pub mod format;
mod server_notice;

pub use server_notice::add_server_notice;

use maud::{DOCTYPE, Html, html};

/// Such a page runs nothing and loads nothing. Other sites may show it in a frame.
pub const CONTENT_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'";
/// The same for a page that sends forms to its own server.
pub const FORM_CONTENT_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'self'";
pub const MEDIA_TYPE: &str = "text/html; charset=utf-8";

const BASE_STYLES: &str = include_str!("base.css");

/// Returns a whole document. `styles` follow the base styles, and `head` has further elements of the head.
pub fn render_document(title: &str, styles: &'static str, head: Html, body: Html) -> String {
    let document = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) }
                // Without an icon, browsers ask for /favicon.ico.
                link rel="icon" href="data:,";
                (head)
                style { (Html::from_already_escaped([BASE_STYLES, styles].concat())) }
            }
            body { (body) }
        }
    };
    document.into_string()
}
