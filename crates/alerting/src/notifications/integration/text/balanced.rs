//! Shortens formatted text so that it stays valid. Telegram refuses a message in which a tag or a `*` is not closed.
//!
//! The syntax is that of <https://core.telegram.org/bots/api#formatting-options>.

use super::limit::{ELLIPSIS, TextLimit};

/// Bounds the search for the end of a tag or link.
const MAX_PIECE_BYTES: usize = 8192;
const MAX_ENTITY_BYTES: usize = "&#x10FFFF;".len();
const HTML_TAGS_WITHOUT_END: [&str; 3] = ["br", "hr", "img"];

#[derive(Clone, Copy, PartialEq)]
pub enum NestedSyntax {
    Html,
    /// Styles do not nest, and nothing is escaped within them.
    Markdown,
    MarkdownV2,
}

/// A part of a text that must not be divided.
struct TextPiece<'t> {
    source: &'t str,
    role: PieceRole<'t>,
}

enum PieceRole<'t> {
    Shows(&'t str),
    Entity(char),
    /// Has the name of the tag, or the Markdown that closes it.
    Opens(&'t str),
    Closes,
}

/// `shown` limits what readers see, and `source` the text with its markup.
pub fn cut_balanced(text: String, syntax: NestedSyntax, shown: TextLimit, source: TextLimit) -> String {
    let mut open: Vec<&str> = Vec::new();
    let mut shown_size = 0;
    // Includes what closes the open styles.
    let mut source_size = 0;
    let mut at = 0;
    // The last position that leaves room for an ellipsis, and what closes the styles that are open there.
    let mut last_cut = None;
    while at < text.len() && shown_size <= shown.max() && source_size <= source.max() {
        let piece = syntax.next_piece(&text[at..], open.last().copied());
        let (more_shown, more_source) = match piece.role {
            PieceRole::Shows(visible) => (shown.measure(visible), source.measure(piece.source)),
            PieceRole::Entity(character) => (shown.width(character), source.measure(piece.source)),
            PieceRole::Opens(name) => (0, source.measure(piece.source) + syntax.closer(name).len()),
            PieceRole::Closes => (0, 0),
        };
        shown_size += more_shown;
        source_size += more_source;
        let has_room =
            shown_size + shown.width(ELLIPSIS) <= shown.max() && source_size + source.width(ELLIPSIS) <= source.max();
        if !has_room && last_cut.is_none() {
            last_cut = Some((at, open.iter().rev().map(|name| syntax.closer(name)).collect::<String>()));
        }
        match piece.role {
            PieceRole::Opens(name) => open.push(name),
            PieceRole::Closes => drop(open.pop()),
            _ => {}
        }
        at += piece.source.len();
    }
    match last_cut {
        Some((end, closers)) if shown_size > shown.max() || source_size > source.max() => {
            format!("{}{ELLIPSIS}{closers}", &text[..end])
        }
        _ => text,
    }
}

/// Removes the tags and replaces the entities.
pub fn html_to_text(mut html: &str) -> String {
    let mut text = String::new();
    while !html.is_empty() {
        let piece = NestedSyntax::Html.next_piece(html, None);
        match piece.role {
            PieceRole::Shows(visible) => text.push_str(visible),
            PieceRole::Entity(character) => text.push(character),
            PieceRole::Opens(_) | PieceRole::Closes => {}
        }
        html = &html[piece.source.len()..];
    }
    text
}

impl NestedSyntax {
    fn closer(self, name: &str) -> String {
        match self {
            NestedSyntax::Html => format!("</{name}>"),
            // Telegram ignores the carriage return, and would read `___` as `__` and `_`.
            NestedSyntax::MarkdownV2 if name == "_" => "_\r".to_owned(),
            _ => name.to_owned(),
        }
    }

    /// `rest` is not empty.
    fn next_piece<'t>(self, rest: &'t str, innermost: Option<&str>) -> TextPiece<'t> {
        let markup = match self {
            NestedSyntax::Html => html_piece(rest, innermost),
            _ => markdown_piece(rest, innermost, self == NestedSyntax::MarkdownV2),
        };
        markup.unwrap_or(TextPiece { source: first_char(rest), role: PieceRole::Shows(first_char(rest)) })
    }
}

fn html_piece<'t>(rest: &'t str, innermost: Option<&str>) -> Option<TextPiece<'t>> {
    if let Some((source, character)) = html_entity(rest) {
        return Some(TextPiece { source, role: PieceRole::Entity(character) });
    }
    let source = html_tag(rest)?;
    let name = source.trim_start_matches(['<', '/']).split([' ', '\t', '\n', '/', '>']).next()?;
    let role = match innermost {
        Some(open) if source.len() == open.len() + "</>".len() && source.starts_with("</") => PieceRole::Closes,
        _ if source.starts_with("</") || HTML_TAGS_WITHOUT_END.contains(&name) => PieceRole::Shows(""),
        _ => PieceRole::Opens(name),
    };
    Some(TextPiece { source, role })
}

fn html_tag(rest: &str) -> Option<&str> {
    let inside = rest.strip_prefix('<').filter(|inside| inside.starts_with(|c: char| c.is_alphabetic() || c == '/'))?;
    let end = inside.bytes().take(MAX_PIECE_BYTES).position(|byte| byte == b'>' || byte == b'<')?;
    Some(&rest[..end + "<>".len()]).filter(|tag| tag.ends_with('>'))
}

fn html_entity(rest: &str) -> Option<(&str, char)> {
    let end = rest.strip_prefix('&')?.bytes().take(MAX_ENTITY_BYTES).position(|byte| byte == b';')? + 1;
    let character = match &rest[1..end] {
        "lt" => '<',
        "gt" => '>',
        "amp" => '&',
        "quot" => '"',
        name => {
            let number = name.strip_prefix('#')?;
            char::from_u32(number.strip_prefix('x').map_or(number.parse(), |hex| u32::from_str_radix(hex, 16)).ok()?)?
        }
    };
    Some((&rest[..=end], character))
}

fn markdown_piece<'t>(rest: &'t str, innermost: Option<&str>, is_v2: bool) -> Option<TextPiece<'t>> {
    let is_literal = innermost.is_some_and(|open| !is_v2 || open.starts_with('`'));
    if let Some(after) = rest.strip_prefix('\\')
        && (is_v2 || (!is_literal && after.starts_with(['_', '*', '`', '['])))
    {
        let escaped = first_char(after);
        return Some(TextPiece { source: &rest[..1 + escaped.len()], role: PieceRole::Shows(escaped) });
    }
    if is_literal {
        let closer = innermost.filter(|open| rest.starts_with(open))?;
        return Some(TextPiece { source: &rest[..closer.len()], role: PieceRole::Closes });
    }
    let markers: &[&'static str] =
        if is_v2 { &["```", "`", "||", "__", "_", "*", "~"] } else { &["```", "`", "_", "*"] };
    let Some(&marker) = markers.iter().find(|marker| rest.starts_with(**marker)) else { return markdown_link(rest) };
    let role = if innermost == Some(marker) { PieceRole::Closes } else { PieceRole::Opens(marker) };
    Some(TextPiece { source: &rest[..marker.len()], role })
}

fn markdown_link(rest: &str) -> Option<TextPiece<'_>> {
    let label = until_unescaped(rest.strip_prefix('[')?, b']')?;
    let url = until_unescaped(rest[label.len() + "[]".len()..].strip_prefix('(')?, b')')?;
    Some(TextPiece { source: &rest[..label.len() + url.len() + "[]()".len()], role: PieceRole::Shows(label) })
}

fn until_unescaped(text: &str, end: u8) -> Option<&str> {
    let mut is_escaped = false;
    let length = text.bytes().take(MAX_PIECE_BYTES).position(|byte| {
        let is_end = byte == end && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    })?;
    Some(&text[..length])
}

fn first_char(text: &str) -> &str {
    &text[..text.chars().next().map_or(0, char::len_utf8)]
}

#[cfg(test)]
mod tests {
    use super::NestedSyntax::*;
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn open_styles_are_closed() {
        for (syntax, text, want) in [
            (Html, "<b>1&lt;3</b><a href='a'>45</a>", "<b>1&lt;3</b><a href='a'>45</a>"),
            (Html, "<b>1<a href='a'>2&amp;&#34;56</a></b>", "<b>1<a href='a'>2&amp;&#34;…</a></b>"),
            (Html, "<i>🔥</i><br>🔥🔥", "<i>🔥</i><br>🔥…"),
            (MarkdownV2, r"*1\*__3\.56__*", r"*1\*__3\.…__*"),
            (MarkdownV2, "__1_23456_\r__", "__1_234…_\r__"),
            (MarkdownV2, "```\n*_456```", "```\n*_4…```"),
            (MarkdownV2, r"[12](a\)b)3[456](c)", r"[12](a\)b)3…"),
            (Markdown, r"\_*2_456*", r"\_*2_4…*"),
        ] {
            assert_eq!(cut_balanced(text.into(), syntax, TextLimit::Utf16(5), TextLimit::Bytes(99)), want);
        }
        assert_eq!(html_to_text("<b>1 &lt; 2</b> < 3 &#x26; &nope;"), "1 < 2 < 3 & &nope;");
    }

    proptest! {
        #[test]
        fn any_text_fits(text in r"(<b>|</b>|</|&lt;|```|[<>&;#*_`\\\[\]()|a🔥]){0,40}") {
            for syntax in [Html, Markdown, MarkdownV2] {
                let cut = cut_balanced(text.clone(), syntax, TextLimit::Utf16(20), TextLimit::Bytes(30));
                prop_assert!(cut.len() <= 30, "{cut}");
            }
            prop_assert!(html_to_text(&text).len() <= text.len());
        }
    }
}
