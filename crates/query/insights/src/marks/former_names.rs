//! Lets a mark cover an error that had another title or frame when the mark was saved.

use crate::variants::is_variant_of;
use line_reading::{
    LinePattern, PatternKind, WILDCARD, exception_name, mask_minified_names, renew_frame, split_exception,
    strip_module, strip_stated_code,
};

/// A longer class leaves less of a title to the message, so the ends of long messages differ.
const MAX_COMPARED_BYTES: usize = 150;

/// Whether the frame of a mark is that of a pattern.
pub(super) fn names_frame(marked: &str, pattern: &LinePattern) -> bool {
    let frames = [pattern.frame(), pattern.printed_frame()];
    frames.contains(&marked) || frames.contains(&renew_frame(marked).as_str())
}

/// Whether Ouro 0.4.0 or earlier gave the lines of a pattern the title `marked`.
pub(super) fn had_title(pattern: &LinePattern, marked: &str) -> bool {
    if !pattern.is_exception() {
        let had_no_code = strip_stated_code(&pattern.title).is_some_and(|title| is_variant_of(title, marked));
        // A name at the start was taken for a time.
        let had_no_name = pattern.title.strip_prefix("<_> ").is_some_and(|title| is_variant_of(title, marked));
        return had_no_code || had_no_name || (pattern.is_failed_request() && was_message_of_request(pattern, marked));
    }
    let (class, message) = split_exception(&pattern.title);
    let (marked_class, marked_message) = split_exception(marked);
    let is_attached = pattern.kind == PatternKind::AttachedException;

    // Such a report was read as a message, and was hidden behind the logged one with its header.
    let header = marked.strip_suffix(pattern.title.as_str()).unwrap_or_default();
    if !is_attached && header.ends_with([' ', ':']) && exception_name(class).is_none() {
        return true;
    }
    // The title of a report with a cause and no frames ended with the brace that opens the cause.
    if !is_attached && marked.strip_suffix(" {").is_some_and(|marked| is_variant_of(&pattern.title, marked)) {
        return true;
    }
    // An exception without a class had the title of its line, which its message now continues.
    let is_sentence = marked_message.is_empty() && (marked.contains(' ') || !marked.contains(char::is_uppercase));
    if is_attached && is_sentence && marked != WILDCARD && is_variant_of(class, marked) {
        return true;
    }

    if marked_class == WILDCARD {
        // Digits had masked the class.
        return class.contains(|c: char| c.is_ascii_digit()) && is_variant_of(message, marked_message);
    }
    if marked_class == class {
        // The message was left out if it began with a line break.
        return marked.strip_suffix(':') == Some(class)
            || (is_attached && is_variant_of(first_argument(message), marked_message))
            || is_variant_of(&pattern.title, &mask_minified_names(marked, pattern.frame()));
    }

    // A class with a module may print its first argument in any way.
    let start = &marked_message[..marked_message.floor_char_boundary(MAX_COMPARED_BYTES)];
    is_attached && marked_class == strip_module(class) && start.split(WILDCARD).all(|words| message.contains(words))
}

/// Returns what Python's logging handler states as the message of a built-in exception.
fn first_argument(message: &str) -> &str {
    if message.starts_with("[Errno ") || message.starts_with("[WinError ") {
        return WILDCARD;
    }
    let text = message.strip_prefix('(').unwrap_or(message);
    for quote in ['\'', '"'] {
        if let Some((argument, rest)) = text.strip_prefix(quote).and_then(|text| text.split_once(quote))
            && (rest.is_empty() || rest.starts_with(',') || rest.starts_with(" codec "))
        {
            return argument;
        }
    }
    match message.strip_prefix('(').and_then(|arguments| arguments.split_once(", ")) {
        Some((argument, _)) => argument,
        None => message.split(". Did you ").next().unwrap_or(message),
    }
}

/// The access lines of Caddy's console and of CloudFront were messages, in whose titles path and status were masked.
fn was_message_of_request(pattern: &LinePattern, marked: &str) -> bool {
    let Some([method, ..]) = pattern.request() else { return false };
    let site = pattern.endpoint.split('/').next().unwrap_or_default();
    let words = Vec::from_iter(marked.split(['\t', '"', ':']));
    let has_format = marked.contains("\thandled request\t{")
        || marked.contains(r#""cs-method""#)
        || (marked.starts_with("<_>\t") && words.contains(&"Error"));
    // A name with a digit was masked too.
    has_format && words.contains(&method) && (words.contains(&site) || site.contains(|c: char| c.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use crate::ErrorMark;
    use line_reading::{LinePattern, PatternKind, split_frame};

    fn covers(marked: &str, kind: PatternKind, full_title: &str) -> bool {
        let (title, frame) = split_frame(full_title);
        let pattern = LinePattern { kind, title: title.into(), endpoint: frame.into(), ..LinePattern::default() };
        let mark = serde_json::json!({"application": "shop", "title": marked, "time": 0, "until": null});
        serde_json::from_value::<ErrorMark>(mark).expect("a mark of 0.4.0").covers_title(&pattern)
    }

    #[test]
    fn a_mark_keeps_its_effect_on_a_message_whose_title_has_grown() {
        assert!(covers("upstream failed", PatternKind::Message, "upstream failed: status <_>"));
        assert!(covers("is down", PatternKind::Message, "<_> is down"));
        assert!(!covers("upstream", PatternKind::Message, "upstream failed: status <_>"));
    }

    #[test]
    fn marks_on_reported_errors_keep_their_effect() {
        for (marked, today, want) in [
            ("*errors.errorString: no card", "*errors.errorString: no card @ cart.go in total", true),
            ("ERROR Declined: no card", "Declined: no card @ cart.js in total", true),
            ("ERROR gave up: KeyError: 'id'", "KeyError: 'id'", false),
            ("TypeError: fetch failed {", "TypeError: fetch failed", true),
            ("<_>: no key", "*s3.NoSuchKey: no key", true),
            ("<_>: no key", "KeyError: no key", false),
            ("Error: @ a.js in find", "Error: Invalid call @ a.js in find", true),
            ("Error @ a.js in find", "Error: Invalid call @ a.js in find", false),
            ("Error: a @ index-*.js in Nf", "Error: a @ index-*.js", true),
            ("Error: a @ index-DDvekLRU.js in Nf", "Error: a @ index-*.js", true),
            ("Error: a @ index-DDvekLRU.js in Nf", "Error: a @ admin-*.js", false),
            ("TypeError: e is null @ index-*.js in Nf", "TypeError: * is null @ index-*.js", true),
            ("Error: a @ Api.java in post", "Error: a @ Cart.java in total\nApi.java in post", true),
            ("Error: a @ Api.java in post", "Error: a @ Cart.java in total", false),
        ] {
            assert_eq!(covers(marked, PatternKind::Exception, today), want, "{marked} for {today}");
        }
    }

    #[test]
    fn a_new_mark_covers_only_its_own_title() {
        let kind = PatternKind::AttachedException;
        let title = "sqlalchemy.exc.TimeoutError: no connection";
        assert!(covers("TimeoutError", kind, title));

        let mark = serde_json::json!({"application": "shop", "title": "TimeoutError", "time": 0, "is_exact": true});
        let pattern = LinePattern { kind, title: title.into(), ..LinePattern::default() };
        assert!(!serde_json::from_value::<ErrorMark>(mark).expect("a mark").covers_title(&pattern));
    }

    #[test]
    fn marks_on_access_lines_that_were_messages_keep_their_effect() {
        let caddy = "ERROR\t<_>\thandled request\t{\"request\": {\"method\": \"GET\", \"host\": \"shop:<_>\", <_>";
        let cloudfront = "<_>\t<_>\tGET\t<_>\t-\tError\t<_>\tshop\thttps";
        for (marked, today, want) in [
            (caddy, "GET /cart 502 @ shop/cart", true),
            (caddy, "POST /cart 502 @ shop/cart", false),
            (caddy, "GET /cart 502 @ wiki/cart", false),
            (cloudfront, "GET /cart 503 @ shop/cart", true),
            ("GET \"shop\": Error", "GET /cart 503 @ shop/cart", false),
        ] {
            assert_eq!(covers(marked, PatternKind::Request, today), want, "{marked} for {today}");
        }
    }

    #[test]
    fn marks_on_exceptions_of_opentelemetry_keep_their_effect() {
        for (marked, today, want) in [
            ("KeyError: PORT", "KeyError: 'PORT'", true),
            ("KeyError: PORT", "KeyError: 'HOST'", false),
            ("ValueError", "ValueError: bad", false),
            ("OSError: <_>", "OSError: [Errno <_>] No space left on device", true),
            ("ValueError: bad", "ValueError: ('bad', <_>)", true),
            ("NameError: name 'a' is not defined", "NameError: name 'a' is not defined. Did you mean: 'b'?", true),
            ("CalledProcessError: <_>", "subprocess.CalledProcessError: Command 'a' returned <_>", true),
            ("Declined: no card", "shop.Declined: ['no card']", true),
            ("Declined: no card", "shop.Declined: no money", false),
            ("checkout failed", "checkout failed: no card", true),
            ("Error: no card", "Error: no card: expired", false),
        ] {
            assert_eq!(covers(marked, PatternKind::AttachedException, today), want, "{marked} for {today}");
        }
    }
}
