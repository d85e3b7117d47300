//! Puts `web.notice` at the top of a finished page. Stored reports therefore show the current notice, and keep none.

use maud::html;

/// Not among the base styles, because a closed report has those of the release that closed it.
const STYLES: &str = include_str!("server_notice.css");

/// The interface has no `<style>` element. Its own sheet styles the line.
pub fn add_server_notice(document: String, notice: &str) -> String {
    if notice.is_empty() {
        return document;
    }

    // Pages escape their data, so these tags cannot come from a title.
    let line = html! { p.server-notice role="note" { (notice) } }.into_string();
    let styled = document.replacen("</style>", &format!("{STYLES}</style>"), 1);
    styled.replacen("<body>", &format!("<body>{line}"), 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render_document;

    #[test]
    fn the_notice_is_text_at_the_top_of_the_body() {
        let document = render_document("</style><body>", "", html! {}, html! { main {} });
        assert_eq!(add_server_notice(document.clone(), ""), document);

        let page = add_server_notice(document, "</style> & <b>");
        let line = r#"<p class="server-notice" role="note">&lt;/style&gt; &amp; &lt;b&gt;</p>"#;
        assert!(page.contains(&format!("{STYLES}</style></head><body>{line}<main>")), "{page}");
    }
}
