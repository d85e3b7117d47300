//! The settings of the object store.

use crate::client::is_known_option;
use crate::error::ObjectStorageError;
use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, time::Duration};

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ObjectStorageSettings {
    /// The location of the objects: `s3://bucket/prefix`, `gs://bucket/prefix`, `az://container/prefix` or
    /// `file:///folder`. Empty for the folder `objects` in the data folder.
    pub url: String,
    /// Options of the store, with the names of the `object_store` crate: `endpoint`, `region`, `access_key_id`,
    /// `allow_http`, `virtual_hosted_style_request` and others. Options that are not set here come from the usual
    /// environment variables: `AWS_…`, `GOOGLE_…`, `AZURE_…`.
    pub options: BTreeMap<String, String>,
    /// The time limit of a request, including retries. Objects of more than 8 MiB are uploaded in parts of that size,
    /// and the limit applies to each part.
    #[serde(with = "settings::duration")]
    pub timeout: Duration,
}

impl Default for ObjectStorageSettings {
    fn default() -> ObjectStorageSettings {
        ObjectStorageSettings { url: String::new(), options: BTreeMap::new(), timeout: Duration::from_secs(30) }
    }
}

impl ObjectStorageSettings {
    pub(crate) fn url_error(&self, why: impl ToString) -> ObjectStorageError {
        ObjectStorageError::Url { url: settings::redact_text(&self.url), why: settings::redact_text(&why.to_string()) }
    }

    /// Refuses unknown options. With a misspelled `endpoint`, for example, requests would go to another store.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        match self.options.keys().find(|name| !is_known_option(name)).map(|name| settings::redact_key(name)) {
            None => Ok(()),
            Some(name) => Err(InvalidSetting::new(
                format!("objects.options.{name}"),
                "is not an option of any object store; common ones are endpoint, region, \
                 access_key_id, secret_access_key, allow_http and virtual_hosted_style_request",
            )),
        }
    }

    /// Returns a copy that is safe to print: the values of options that may be secrets are replaced.
    pub fn redacted(&self) -> ObjectStorageSettings {
        let mut copy = self.clone();
        for (name, value) in &mut copy.options {
            if settings::is_secret(&format!("objects.options.{name}"), value) {
                *value = "<hidden>".into();
            }
        }
        copy
    }
}

/// Omits secrets.
impl fmt::Debug for ObjectStorageSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ObjectStorageSettings { url, options, timeout } = self.redacted();
        f.debug_struct("Settings").field("url", &url).field("options", &options).field("timeout", &timeout).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::ObjectStorage;

    #[test]
    fn misspelled_options_are_refused() {
        let check = |name: &str| {
            ObjectStorageSettings { options: [(name.into(), "hush".into())].into(), ..Default::default() }.check()
        };
        for name in
            ["AWS_ACCESS_KEY_ID", "allow_http", "role_arn", "web_identity_token_file", "service_account", "sas_key"]
        {
            assert_eq!(check(name), Ok(()));
        }
        for name in ["endpont", "secret_acess_key", "allow-http", ""] {
            let error = check(name).expect_err(name).text;
            assert!(error.starts_with(&format!("objects.options.{name} ")) && !error.contains("hush"), "{error}");
        }
    }

    #[test]
    fn secrets_are_redacted() {
        let names = ["access_key_id", "AWS_SECRET_ACCESS_KEY", "session_token", "sas_key", "service_account_key"];
        let options = names.map(|name| (name.to_owned(), "hush".to_owned())).into_iter();
        let region = ("region".to_owned(), "r".to_owned());
        let settings = ObjectStorageSettings {
            url: "s3://bucket/prefix".into(),
            options: options.chain([region]).collect(),
            ..ObjectStorageSettings::default()
        };
        let store = ObjectStorage::open(&settings, std::path::Path::new("/unused")).expect("opens");
        let bad = ObjectStorageSettings { url: "gs://bucket".into(), ..settings.clone() };
        let refused =
            ObjectStorage::open(&bad, std::path::Path::new("/unused")).expect_err("the key is no JSON").to_string();
        let shown = [
            settings::render_toml(&settings.redacted()),
            format!("{settings:?}"),
            format!("{store:?}"),
            store.describe(),
            refused,
        ];
        for text in shown {
            assert!(!text.contains("hush"), "{text}");
        }
        assert_eq!(settings.redacted().options["region"], "r");
    }
}
