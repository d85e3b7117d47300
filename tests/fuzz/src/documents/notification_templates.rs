//! A template of a notification and the value of its dot, with a NUL between them. `@` stands for `{{ . }}`.

use alerting::templates::{NotificationTemplate, TemplateLibrary, TemplateValue};

pub const SEEDS: &[&[u8]] = &[b"<a href=\"@\">@</a>\0\"><b>"];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let (page, value) = text.split_once('\0').unwrap_or((text, text));
    let Ok(template) = NotificationTemplate::parse(&page.replace('@', "{{ . }}")) else { return };
    let expand = |value, is_html| {
        TemplateLibrary::default().expand(&template, &TemplateValue::text(value), is_html, str::to_owned)
    };
    let _ = expand(value, false);
    let Ok(hostile) = expand(value, true) else { return };
    let Ok(harmless) = expand("x", true) else { return };
    // A page that only prints the value has the same tags whatever the value is.
    if !page.contains("{{") {
        let brackets = |html: &str| html.replace(|c| c != '<' && c != '>', "");
        assert_eq!(brackets(&hostile), brackets(&harmless));
    }
}
