//! Settings of the web interface.

use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebSettings {
    /// Where people change the settings of an application, with stream labels in braces:
    /// `https://platform.example.org/{namespace}/{service_name}`. Errors link to it.
    pub settings_url: String,
    /// The address to which agents push, for the commands on the home page. Empty uses that of the interface.
    pub push_url: String,
    /// The address of a Grafana, for panels that the interface cannot draw.
    pub grafana_url: String,
    /// The address at which browsers reach an Alertmanager, to silence alerts.
    pub alertmanager_url: String,
    /// Whether tenants can show dashboards to people who do not sign in. `false` also stops existing links.
    pub public_links: bool,
    /// Prices for the usage report. A GB has 10⁹ bytes, and a month 30 days.
    pub prices: UsagePrices,
    /// Whether queriers keep the [figures of applications](figures.md), which also divide usage among them.
    pub usage_by_application: bool,
    /// Serves the interface from this folder and not from the program, to try changes to it.
    pub folder: PathBuf,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct UsagePrices {
    /// The currency of all prices, as a code of three letters.
    pub currency: String,
    /// For a GB of log lines sent, before compression.
    pub log_gb: f64,
    /// For a million samples sent.
    pub million_samples: f64,
    /// For a GB of spans sent, as OTLP before compression.
    pub span_gb: f64,
    /// For a thousand active series, per month.
    pub thousand_series_month: f64,
    /// For a GB in the object store, per month.
    pub stored_gb_month: f64,
}

impl Default for WebSettings {
    fn default() -> WebSettings {
        let [settings_url, push_url, grafana_url, alertmanager_url] = Default::default();
        WebSettings {
            settings_url,
            push_url,
            grafana_url,
            alertmanager_url,
            public_links: true,
            prices: UsagePrices::default(),
            usage_by_application: true,
            folder: PathBuf::new(),
        }
    }
}

impl Default for UsagePrices {
    fn default() -> UsagePrices {
        UsagePrices {
            currency: "USD".into(),
            log_gb: 0.0,
            million_samples: 0.0,
            span_gb: 0.0,
            thousand_series_month: 0.0,
            stored_gb_month: 0.0,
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
            let is_valid = |url: url::Url| matches!(url.scheme(), "http" | "https") && url.password().is_none();
            if !url.is_empty() && !url.parse().is_ok_and(is_valid) {
                return Err(InvalidSetting::new(key, "must begin with http:// or https://, and contain no password"));
            }
        }
        let UsagePrices { ref currency, log_gb, million_samples, span_gb, thousand_series_month, stored_gb_month } =
            self.prices;
        if currency.len() != 3 || !currency.bytes().all(|byte| byte.is_ascii_uppercase()) {
            let why = format!("is {currency:?}, it must be a code such as EUR");
            return Err(InvalidSetting::new("web.prices.currency", why));
        }
        let are_valid = [log_gb, million_samples, span_gb, thousand_series_month, stored_gb_month]
            .iter()
            .all(|price| (0.0..f64::INFINITY).contains(price));
        if are_valid { Ok(()) } else { Err(InvalidSetting::new("web.prices", "must not be negative")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
