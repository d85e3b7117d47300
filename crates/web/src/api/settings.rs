//! Settings of the web interface.

use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;
use usage::{HostingPrices, UsagePrices};

const MAX_TEXT_CHARS: usize = 200;
const MAX_TITLE_CHARS: usize = 80;
const MAX_SUGGESTIONS: usize = 6;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebSettings {
    /// Where people change the settings of a service, with stream labels in braces:
    /// `https://platform.example.org/{namespace}/{service_name}`. Errors link to it.
    pub settings_url: String,
    /// The address to which agents push, for the commands on the home page. Empty uses that of the interface.
    pub push_url: String,
    /// The address of a Grafana, for panels that the interface cannot draw.
    pub grafana_url: String,
    /// The address at which browsers reach an Alertmanager, to silence alerts.
    pub alertmanager_url: String,
    /// A line of up to 200 characters at the top of every page. People who do not sign in see it too, on the sign-in
    /// page, public dashboards, status pages and reports.
    pub notice: String,
    /// Up to six links at the top of the home page, for the readers of every tenant.
    pub suggestions: Vec<HomeSuggestion>,
    /// Whether tenants can show dashboards to people who do not sign in. `false` also stops existing links.
    pub public_links: bool,
    /// The addresses of [other installations](../guides/two-installations.md) by name, as in
    /// `{index: "https://status.example.org"}`. Status pages and reports can include what these have published.
    pub installations: BTreeMap<String, String>,
    /// Prices for the usage report. A GB has 10⁹ bytes, and a month 30 days.
    pub prices: UsagePrices,
    /// What a provider would charge, in the currency of `prices`. [Reports](../guides/reports.md) state the market value of
    /// hosting at these prices.
    pub hosting_prices: HostingPrices,
    /// Whether queriers keep the [figures of services](figures.md), which also divide usage among them.
    pub usage_by_application: bool,
    /// Serves the interface from this folder and not from the program, to try changes to it.
    pub folder: PathBuf,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HomeSuggestion {
    /// The text of the link, of up to 80 characters.
    pub title: String,
    /// An optional sentence below it, of up to 200 characters.
    pub text: String,
    /// An HTTP or HTTPS address, or a path of this server without the prefix of a proxy: `/ui/logs?tenant=shop`.
    pub url: String,
}

impl Default for WebSettings {
    fn default() -> WebSettings {
        let [settings_url, push_url, grafana_url, alertmanager_url] = Default::default();
        WebSettings {
            settings_url,
            push_url,
            grafana_url,
            alertmanager_url,
            notice: String::new(),
            suggestions: Vec::new(),
            public_links: true,
            installations: BTreeMap::new(),
            prices: UsagePrices::default(),
            hosting_prices: HostingPrices::default(),
            usage_by_application: true,
            folder: PathBuf::new(),
        }
    }
}

impl WebSettings {
    /// Returns a message for the first invalid value.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        for (key, url) in [
            ("web.settings_url", &self.settings_url),
            ("web.push_url", &self.push_url),
            ("web.grafana_url", &self.grafana_url),
            ("web.alertmanager_url", &self.alertmanager_url),
        ] {
            if !url.is_empty() && !is_web_address(url) {
                return Err(InvalidSetting::new(key, "must begin with http:// or https://, and contain no password"));
            }
        }

        for (name, url) in &self.installations {
            check_line("web.installations", name, MAX_TITLE_CHARS)?;
            if !is_web_address(url) || url.contains(['?', '#', '@']) {
                let why = "must have the form http[s]://host[:port][/path], without credentials";
                return Err(InvalidSetting::new(format!("web.installations.{name}"), why));
            }
        }
        check_line("web.notice", &self.notice, MAX_TEXT_CHARS)?;
        if self.suggestions.len() > MAX_SUGGESTIONS {
            let why = format!("has {} entries, it can have {MAX_SUGGESTIONS}", self.suggestions.len());
            return Err(InvalidSetting::new("web.suggestions", why));
        }
        for (index, suggestion) in self.suggestions.iter().enumerate() {
            suggestion.check().map_err(|error| error.within(format_args!("web.suggestions[{index}]")))?;
        }

        let UsagePrices { ref currency, log_gb, million_samples, span_gb, thousand_series_month, stored_gb_month } =
            self.prices;
        if currency.len() != 3 || !currency.bytes().all(|byte| byte.is_ascii_uppercase()) {
            let why = format!("is {currency:?}, it must be a code such as EUR");
            return Err(InvalidSetting::new("web.prices.currency", why));
        }
        check_prices("web.prices", &[log_gb, million_samples, span_gb, thousand_series_month, stored_gb_month])?;

        let HostingPrices { core_hour, memory_gib_hour, million_requests, delivered_gb } = self.hosting_prices;
        check_prices("web.hosting_prices", &[core_hour, memory_gib_hour, million_requests, delivered_gb])
    }
}

fn check_prices(key: &str, prices: &[f64]) -> Result<(), InvalidSetting> {
    let are_valid = prices.iter().all(|price| (0.0..f64::INFINITY).contains(price));
    if are_valid { Ok(()) } else { Err(InvalidSetting::new(key, "must be finite and must not be negative")) }
}

impl HomeSuggestion {
    fn check(&self) -> Result<(), InvalidSetting> {
        if self.title.trim().is_empty() {
            return Err(InvalidSetting::new("title", "must be set"));
        }
        check_line("title", &self.title, MAX_TITLE_CHARS)?;
        check_line("text", &self.text, MAX_TEXT_CHARS)?;

        let has_scheme = self.url.starts_with("http://") || self.url.starts_with("https://");
        let is_valid = if has_scheme { is_web_address(&self.url) } else { is_own_path(&self.url) };
        if !is_valid {
            let why = "must be a path such as /ui/logs, or begin with http:// or https:// and contain no password";
            return Err(InvalidSetting::new("url", why));
        }
        Ok(())
    }
}

fn check_line(key: &str, text: &str, max_chars: usize) -> Result<(), InvalidSetting> {
    // YAML's folded texts end with a line break.
    let line = text.trim_end();
    if line.chars().count() > max_chars || line.contains(char::is_control) {
        return Err(InvalidSetting::new(key, format!("must be one line of at most {max_chars} characters")));
    }
    Ok(())
}

fn is_web_address(text: &str) -> bool {
    url::Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https") && url.password().is_none())
}

/// Browsers read `//name` and `/\name` as another host, and drop tabs and line breaks first.
fn is_own_path(text: &str) -> bool {
    let Some(rest) = text.strip_prefix('/') else { return false };
    !rest.starts_with(['/', '\\']) && !rest.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn find_invalid_key(settings: &Value) -> Option<String> {
        let settings: WebSettings = serde_json::from_str(&settings.to_string()).expect("settings");
        let message = settings.check().err()?.to_string();
        message.split(' ').next().map(str::to_owned)
    }

    #[test]
    fn texts_are_short_lines() {
        let link = json!({"title": "Logs", "url": "/ui/logs"});
        for (settings, key) in [
            (json!({"notice": "ü".repeat(200) + "\n", "suggestions": vec![&link; 6]}), None),
            (json!({"notice": "a".repeat(201)}), Some("web.notice")),
            (json!({"notice": "a\nb"}), Some("web.notice")),
            (json!({"suggestions": vec![&link; 7]}), Some("web.suggestions")),
            (json!({"suggestions": [link, {"title": " ", "url": "/"}]}), Some("web.suggestions[1].title")),
            (json!({"suggestions": [{"title": "a".repeat(81), "url": "/"}]}), Some("web.suggestions[0].title")),
            (json!({"suggestions": [{"title": "a", "text": "a\nb", "url": "/"}]}), Some("web.suggestions[0].text")),
        ] {
            assert_eq!(find_invalid_key(&settings).as_deref(), key, "{settings}");
        }
    }

    #[test]
    fn suggestions_lead_to_a_path_or_a_web_address() {
        for (url, is_valid) in [
            ("/", true),
            (r#"/ui/logs?query={app="a"} |~ `\d//`"#, true),
            ("https://example.org/a#b", true),
            ("", false),
            ("ui/logs", false),
            ("javascript:x", false),
            ("data:text/html,a", false),
            ("//example.org", false),
            ("/\\example.org", false),
            ("/\t/example.org", false),
            ("https:example.org", false),
            ("https://", false),
            ("https://a:b@example.org", false),
        ] {
            let settings = json!({"suggestions": [{"title": "a", "url": url}]});
            assert_eq!(find_invalid_key(&settings).is_none(), is_valid, "{url}");
        }
    }

    #[test]
    fn addresses_and_prices_are_checked() {
        for (json, is_valid) in [
            (r#"{"settings_url": "https://example.org/{app}", "prices": {"currency": "EUR"}}"#, true),
            (r#"{"grafana_url": "javascript:x"}"#, false),
            (r#"{"alertmanager_url": "https://a:b@example.org"}"#, false),
            (r#"{"prices": {"currency": "€"}}"#, false),
            (r#"{"prices": {"log_gb": -1}}"#, false),
        ] {
            assert_eq!(
                serde_json::from_str::<WebSettings>(json).expect("settings").check().is_ok(),
                is_valid,
                "{json}"
            );
        }
    }
}
