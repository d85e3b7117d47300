//! Shortens what a server has answered to a line for an error, without the secrets that it repeats.

use url::Url;

const MAX_EXCERPT_BYTES: usize = 300;
const HIDDEN: &str = "<hidden>";
/// Shorter texts occur in any answer by chance.
const MIN_SECRET_BYTES: usize = 3;
/// A part of a secret up to this length that is a plain word or number, such as `alerts` in a path, is not hidden alone.
const MAX_PLAIN_BYTES: usize = 8;
/// Of one secret, and parameters of one URL. A tenant chooses both, and each is searched for.
const MAX_PARTS: usize = 32;

/// The secrets that a server was sent.
#[derive(Clone, Default)]
pub struct SentSecrets(Vec<String>);

impl SentSecrets {
    /// Adds its runs of letters and digits too, which stay the same however a server escapes the rest.
    pub fn add(&mut self, secret: &str) {
        let parts = secret.split(|char: char| !char.is_alphanumeric()).filter(|part| !is_plain(part));
        self.0.extend(
            parts.take(MAX_PARTS).chain([secret]).filter(|text| text.len() >= MIN_SECRET_BYTES).map(str::to_owned),
        );
    }

    /// Adds all but the scheme, the host and the port.
    pub fn add_url(&mut self, url: &Url) {
        let query = url.query().unwrap_or_default();
        for text in [url.username(), url.password().unwrap_or_default(), url.path(), query] {
            self.add(text);
            self.add(&model::percent::decode(text));
        }
        for (_, value) in url.query_pairs().take(MAX_PARTS) {
            self.add(&value);
        }
    }

    pub(crate) fn append(&mut self, other: &mut SentSecrets) {
        self.0.append(&mut other.0);
    }

    pub fn excerpt(&self, text: &str) -> String {
        let words = text.split(|char: char| char.is_whitespace() || char.is_control()).filter(|word| !word.is_empty());
        let line = words.collect::<Vec<_>>().join(" ");
        let shown = &line[..line.floor_char_boundary(MAX_EXCERPT_BYTES)];
        let mut is_hidden = vec![false; shown.len()];
        for secret in &self.0 {
            // A secret can begin before the cut and end after it.
            let searched = &line[..line.floor_char_boundary(shown.len() + secret.len())];
            for (start, _) in searched.match_indices(secret.as_str()) {
                // Hiding `ann` in `cannot` would give it away.
                let word_goes_on = line.as_bytes().get(start + secret.len()).is_some_and(u8::is_ascii_lowercase);
                if !(word_goes_on && is_plain(secret)) {
                    is_hidden.iter_mut().skip(start).take(secret.len()).for_each(|is_hidden| *is_hidden = true);
                }
            }
        }
        let mut excerpt = String::new();
        for (index, char) in shown.char_indices() {
            if !is_hidden[index] {
                excerpt.push(char);
            } else if !excerpt.ends_with(HIDDEN) {
                excerpt.push_str(HIDDEN);
            }
        }
        if shown.len() < line.len() { excerpt + "…" } else { excerpt }
    }
}

fn is_plain(part: &str) -> bool {
    let is_word = part.starts_with(char::is_alphabetic) && part.bytes().skip(1).all(|byte| byte.is_ascii_lowercase());
    let is_small_number = part.len() <= 4 && part.bytes().all(|byte| byte.is_ascii_digit());
    part.len() <= MAX_PLAIN_BYTES && (is_word || is_small_number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(answer: &str, want: &str) {
        let mut secrets = SentSecrets::default();
        secrets.add_url(&"https://ann:p%40ss+w0rd@h/alerts/bot123456:T0KEN/404?sig=a%2Fb&v=1".parse().expect("a URL"));
        secrets.add("hunter");
        assert_eq!(secrets.excerpt(answer), want);
    }

    #[test]
    fn secrets_are_hidden_in_any_spelling() {
        check("404: no alerts\r\n\tfor \u{1b}you", "404: no alerts for you");
        check("Cannot POST /alerts/bot123456:T0KEN/404?sig=a%2Fb&v=1", "Cannot POST <hidden>?<hidden>");
        check(r"\/alerts\/bot123456%3AT0KEN", r"\/alerts\/<hidden>%3A<hidden>");
        check("bad signature a/b of ann with p@ss+w0rd", "bad signature <hidden> of <hidden> with <hidden>");
        check(&format!("{}hunter and more", "é".repeat(149)), &format!("{}<hidden>…", "é".repeat(149)));
    }
}
