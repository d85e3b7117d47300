//! Keeps labels and annotations from becoming mentions, disguised links or formatting.

/// Interrupts syntax that has no escape. Readers do not see it.
const ZERO_WIDTH_SPACE: char = '\u{200b}';
/// Discord finds these even inside a word.
const BROADCAST_NAMES: [&str; 2] = ["everyone", "here"];

/// How a service reads a field.
#[derive(Clone, Copy, PartialEq)]
pub enum TextMarkup {
    Plain,
    /// The template engine escapes all values.
    Html,
    /// It finds tags, links or mentions, but would show escapes as they are.
    Unescapable,
    /// Services that accept Slack's messages also find Markdown's links in them.
    Slack,
    /// CommonMark, which includes HTML.
    Markdown,
    /// Markdown in which only backslashes escape.
    ChatMarkdown,
    TelegramMarkdown,
    TelegramMarkdownV2,
}

impl TextMarkup {
    /// Returns the function behind `escapeText`.
    pub fn escape(self) -> fn(&str) -> String {
        match self {
            TextMarkup::Plain | TextMarkup::Html => str::to_owned,
            TextMarkup::Unescapable => |text| break_tags(&break_links(&break_mentions(text))),
            TextMarkup::Slack => |text| escape_angles(&break_links(&break_mentions(text)).replace('&', "&amp;")),
            TextMarkup::Markdown => |text| escape_angles(&escape_markdown(&break_mentions(text), "")),
            TextMarkup::ChatMarkdown => |text| escape_markdown(&break_mentions(text), "<"),
            TextMarkup::TelegramMarkdown => |text| escape_each(text, "_*`["),
            TextMarkup::TelegramMarkdownV2 => |text| escape_each(text, "\\_*[]()~`>#+-=|{}.!"),
        }
    }
}

fn escape_angles(text: &str) -> String {
    text.replace('<', "&lt;").replace('>', "&gt;")
}

fn escape_each(text: &str, special: &str) -> String {
    insert_where(text, '\\', |_, rest| rest.starts_with(|next| special.contains(next)))
}

/// Mail addresses stay as they are.
fn break_mentions(text: &str) -> String {
    insert_where(text, ZERO_WIDTH_SPACE, |before, rest| {
        let Some(before) = before.strip_suffix('@') else { return false };
        let begins_word = !before.ends_with(|last: char| last.is_ascii_alphanumeric());
        let is_broadcast = BROADCAST_NAMES.iter().any(|name| rest.starts_with(name));
        is_broadcast || (begins_word && !rest.starts_with(char::is_whitespace))
    })
}

fn break_links(text: &str) -> String {
    insert_where(text, ZERO_WIDTH_SPACE, |before, rest| before.ends_with(']') && rest.starts_with('('))
}

fn break_tags(text: &str) -> String {
    insert_where(text, ZERO_WIDTH_SPACE, |before, rest| {
        before.ends_with('<') && rest.starts_with(|next: char| next.is_alphabetic() || "/!@#".contains(next))
    })
}

/// Escapes only what can have an effect where it is, since some clients show needless backslashes. A plain URL stays
/// as it is, so that it can be followed.
fn escape_markdown(text: &str, also: &str) -> String {
    let escape_word = |(number, word): (usize, &str)| {
        if is_plain_url(word.trim_end()) {
            return word.to_owned();
        }
        insert_where(word, '\\', |before, rest| {
            let begins_line = number == 0 && before.is_empty();
            rest.starts_with(|next| also.contains(next) || (begins_line && "#>-+=".contains(next)))
                || is_inline_markdown(before, rest)
        })
    };
    let escape_line = |line: &str| {
        let words = line.trim_start();
        let indent = &line[..line.len() - words.len()];
        indent.to_owned() + &words.split_inclusive(' ').enumerate().map(escape_word).collect::<String>()
    };
    text.split_inclusive(['\n', '\r']).map(escape_line).collect()
}

/// Whether the first character of `rest` is syntax.
fn is_inline_markdown(before: &str, rest: &str) -> bool {
    let mut after = rest.chars();
    match after.next() {
        Some('\\' | '*' | '`' | '~' | '|') => true,
        Some('_') => !(before.ends_with(char::is_alphanumeric) && after.as_str().starts_with(char::is_alphanumeric)),
        // A link, or the definition of one.
        Some('(' | ':') => before.ends_with(']'),
        // An entity.
        Some('&') => after.find(|next| !next.is_ascii_alphanumeric() && *next != '#') == Some(';'),
        _ => false,
    }
}

fn is_plain_url(word: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~:/?#&=%+,".contains(&byte);
    (word.starts_with("https://") || word.starts_with("http://")) && word.bytes().all(is_plain)
}

/// Inserts `mark` before each character at which `applies(text before it, text from it)` holds.
fn insert_where(text: &str, mark: char, applies: impl Fn(&str, &str) -> bool) -> String {
    let mut marked = String::with_capacity(text.len());
    for (at, next) in text.char_indices() {
        if applies(&text[..at], &text[at..]) {
            marked.push(mark);
        }
        marked.push(next);
    }
    marked
}

#[cfg(test)]
mod tests {
    use super::TextMarkup::*;
    use super::*;

    #[test]
    fn values_stay_text() {
        // `¦` stands for the invisible space.
        for (markup, text, want) in [
            (Slack, "<!channel> <http://a|b> &lt;", "&lt;!channel&gt; &lt;http://a|b&gt; &amp;lt;"),
            (Slack, "@here (@ada) a@example.org x@everyone @ 5", "@¦here (@¦ada) a@example.org x@¦everyone @ 5"),
            (Slack, "[a](http://b)", "[a]¦(http://b)"),
            (Unescapable, "<a href=x>1 < 2</a> [a](b) @all", "<¦a href=x>1 < 2<¦/a> [a]¦(b) @¦all"),
            (Markdown, "[FIRING:1] node_load1 > 5 #1 a-b & c", "[FIRING:1] node_load1 &gt; 5 #1 a-b & c"),
            (Markdown, "![a](b) *c* _d_ `e` <at>f</at>", r"![a]\(b) \*c\* \_d\_ \`e\` &lt;at&gt;f&lt;/at&gt;"),
            (Markdown, "a\n  # b\r[c]: d\n&#64;all \\", "a\n  \\# b\r[c]\\: d\n\\&#64;all \\\\"),
            (Markdown, "https://a/_b_?c=1&d=~ https://a/[b](c)", r"https://a/_b_?c=1&d=~ https://a/[b]\(c)"),
            (ChatMarkdown, "<@&1> ||a|| a__b\n> c", "\\<@¦&1> \\|\\|a\\|\\| a\\_\\_b\n\\> c"),
            (TelegramMarkdown, "a_b [c](d) 1.5", r"a\_b \[c](d) 1.5"),
            (TelegramMarkdownV2, r"a_b [c](d) 1.5\", r"a\_b \[c\]\(d\) 1\.5\\"),
        ] {
            assert_eq!(markup.escape()(text).replace(ZERO_WIDTH_SPACE, "¦"), want);
        }
    }
}
