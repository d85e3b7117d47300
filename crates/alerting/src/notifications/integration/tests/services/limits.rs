//! Long and hostile values, against what each service documents.

use super::*;

/// Measures a value as a service does.
type ValueSize = fn(&Value) -> usize;

fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}

const CHARS: ValueSize = |value| text(value).chars().count();
const UTF16: ValueSize = |value| text(value).encode_utf16().count();
const BYTES: ValueSize = |value| text(value).len();
const JSON_BYTES: ValueSize = |value| value.to_string().len();
const ITEMS: ValueSize = |value| value.as_array().expect("a list").len();

/// Each value must be within its limit, and use a good part of it.
async fn check(kind: &str, fields: &str, limits: &[(&str, ValueSize, usize)]) {
    let value = ("🔥\"é".repeat(40) + ",").repeat(60);
    let fields = fields.replace("LONG", "'{{ .CommonLabels.app }}'");
    let body = &SendCase { value: &value, ..SendCase::new(kind, &fields) }.request().await["body"];
    for (pointer, size, limit) in limits {
        let size = size(body.pointer(pointer).expect(pointer));
        assert!((limit / 3..=*limit).contains(&size), "{kind} {pointer}: {size}");
    }
}

#[tokio::test]
async fn long_values_are_cut() {
    let embed = [("/embeds/0/title", UTF16, 256), ("/embeds/0/description", UTF16, 4096), ("/content", UTF16, 2000)];
    check("discord", "content: LONG", &embed).await;
    check("telegram", "parse_mode: ''", &[("/text", UTF16, 4096)]).await;
    check("msteams", "", &[("", JSON_BYTES, 14_000)]).await;
    check("msteamsv2", "", &[("", JSON_BYTES, 14_000)]).await;
    check("mattermost", "", &[("/attachments/0/text", CHARS, 16_383)]).await;
    check("pushover", "html: true", &[("/title", CHARS, 250), ("/message", CHARS, 1024)]).await;
    check("wechat", "", &[("/text/content", BYTES, 2048)]).await;
    check("victorops", "", &[("/state_message", CHARS, 20_480)]).await;
    check("webex", "", &[("/markdown", BYTES, 7439)]).await;
    check("rocketchat", "", &[("/attachments/0/text", UTF16, 5000)]).await;
    check("slack", "footer: LONG", &[("/attachments/0/text", UTF16, 4000), ("/attachments/0/footer", CHARS, 300)])
        .await;
    let details = format!("details: {{a: [{}]}}", "LONG, ".repeat(10));
    check("pagerduty", &details, &[("/payload/summary", CHARS, 1024), ("", JSON_BYTES, 512_000)]).await;
    let alert = [
        ("/message", UTF16, 130),
        ("/description", UTF16, 15_000),
        ("/source", UTF16, 100),
        ("/entity", UTF16, 512),
        ("/details", JSON_BYTES, 8000),
        ("/tags", ITEMS, 20),
        ("/tags/0", UTF16, 50),
        ("/actions", ITEMS, 10),
        ("/responders", ITEMS, 50),
    ];
    let fields = "source: LONG, entity: LONG, tags: LONG, actions: LONG, responders: [{type: teams, name: LONG}]";
    check("opsgenie", fields, &alert).await;
}

#[tokio::test]
async fn telegrams_markup_survives_the_cut() {
    let case = SendCase::new("telegram", "message: '<b><i>{{ .CommonLabels.app }}</i></b>'");
    let request = SendCase { value: &"<".repeat(5000), ..case }.request().await;
    assert_eq!(request["body"]["text"], format!("<b><i>{}…</i></b>", "&lt;".repeat(4095)));
}

#[tokio::test]
async fn default_texts_show_values_as_text() {
    let value = "<!channel> <a href=x>y</a> [y](x) @everyone";
    for kind in "slack discord msteams msteamsv2 mattermost wechat webex rocketchat".split(' ') {
        let body = SendCase { value, ..SendCase::new(kind, "") }.request().await["body"].to_string();
        let unescaped = body.replace(r"\\<", "");
        let found = ["<!", "<a", "](", "@everyone"].into_iter().find(|markup| unescaped.contains(markup));
        assert!(found.is_none() && body.contains("everyone"), "{kind}: {body}");
    }
    let request = SendCase { value: "*a*.b", ..SendCase::new("telegram", "parse_mode: MarkdownV2") }.request().await;
    let unescaped: String = text(&request["body"]["text"]).split('\\').map(|part| &part[1.min(part.len())..]).collect();
    assert!(!unescaped.contains(|next| "_*[]()~`>#+-=|{}.!".contains(next)), "{request}");
}

#[tokio::test]
async fn json_that_would_take_too_much_memory_stays_text() {
    let fields = "payload: {a: '[{{ .CommonLabels.app }}0]'}";
    for (count, is_parsed) in [(1000, true), (30_000, false)] {
        let request = SendCase { value: &"{},".repeat(count), ..SendCase::new("webhook", fields) }.request().await;
        assert_eq!(request["body"]["a"].is_array(), is_parsed, "{count}");
    }
}
