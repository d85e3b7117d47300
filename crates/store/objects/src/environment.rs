//! Reads store options from the usual environment variables: `AWS_…`, `GOOGLE_…`, `AZURE_…`.

use std::collections::BTreeMap;

/// Parts of the names of credential options. They are taken either all from the settings or all from the environment: a
/// key of one and a session token of the other do not fit together.
const CREDENTIAL_WORDS: [&str; 9] =
    ["access_key", "secret", "token", "role_", "credential", "client_id", "account_key", "sas_key", "skip_signature"];
/// Parts of the names of options that the URL already contains.
const LOCATION_WORDS: [&str; 2] = ["bucket", "container_name"];

/// Merges the options of the environment and of the settings, which take precedence. `scheme` is that of the store's
/// URL. If the settings have any credentials, those of the environment are ignored; the same holds for the endpoint.
/// The variables include those of workload identity (`AWS_ROLE_ARN` with `AWS_WEB_IDENTITY_TOKEN_FILE`,
/// `AZURE_FEDERATED_TOKEN_FILE`) and of containers (`AWS_CONTAINER_CREDENTIALS_…`). Unknown names have no effect.
pub fn merge_options(
    scheme: &str,
    variables: impl Iterator<Item = (String, String)>,
    settings: &BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let prefix = match scheme {
        "s3" | "s3a" => "AWS_",
        "gs" => "GOOGLE_",
        "az" | "azure" | "abfs" | "abfss" | "adl" => "AZURE_",
        _ => return settings.clone(),
    };
    let has = |name: &str, words: &[&str]| words.iter().any(|word| name.contains(word));
    let named = |words: &[&str]| settings.keys().any(|name| has(&name.to_ascii_lowercase(), words));
    let who = named(&CREDENTIAL_WORDS);
    let endpoint = named(&["endpoint"]);
    let mut options = BTreeMap::new();
    for (name, value) in variables.filter(|(name, _)| name.starts_with(prefix)) {
        let name = name.to_ascii_lowercase();
        let said = has(&name, &LOCATION_WORDS)
            || (who && has(&name, &CREDENTIAL_WORDS))
            || (endpoint && has(&name, &["endpoint"]));
        // Templates often leave empty variables, which mean that nothing is set.
        if !said && !value.is_empty() {
            options.insert(name, value);
        }
    }
    for (name, value) in settings {
        // An option may have two names, with and without the prefix.
        options.remove(&format!("{}{}", prefix.to_ascii_lowercase(), name.to_ascii_lowercase()));
        options.insert(name.clone(), value.clone());
    }
    options
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(scheme: &str, variables: &[(&str, &str)], settings: &[(&str, &str)], want: &[(&str, &str)]) {
        let owned = |pairs: &[(&str, &str)]| -> BTreeMap<String, String> {
            pairs.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
        };
        assert_eq!(merge_options(scheme, owned(variables).into_iter(), &owned(settings)), owned(want), "{variables:?}");
    }

    #[test]
    fn each_store_uses_its_own_variables() {
        let all = [
            ("AWS_ACCESS_KEY_ID", "a"),
            ("AWS_ENDPOINT_URL", ""),
            ("AWS_BUCKET", "another"),
            ("GOOGLE_APPLICATION_CREDENTIALS", "g.json"),
            ("AZURE_CLIENT_ID", "c"),
            ("HOME", "/root"),
        ];
        check("s3", &all, &[], &[("aws_access_key_id", "a")]);
        check("gs", &all, &[], &[("google_application_credentials", "g.json")]);
        check("az", &all, &[], &[("azure_client_id", "c")]);
        check("http", &all, &[("x", "y")], &[("x", "y")]);
    }

    #[test]
    fn settings_take_precedence_and_credentials_are_not_mixed() {
        let identity = [("AWS_ROLE_ARN", "r"), ("AWS_WEB_IDENTITY_TOKEN_FILE", "f"), ("AWS_REGION", "here")];
        let want = [("aws_role_arn", "r"), ("aws_web_identity_token_file", "f"), ("region", "there")];
        check("s3", &identity, &[("region", "there")], &want);
        let keys = [("access_key_id", "k"), ("secret_access_key", "s")];
        let want = [("access_key_id", "k"), ("aws_region", "here"), ("secret_access_key", "s")];
        check("s3", &identity, &keys, &want);
        let endpoints = [("AWS_ENDPOINT_URL_S3", "https://a"), ("AWS_ALLOW_HTTP", "true")];
        let want = [("aws_allow_http", "true"), ("endpoint", "https://b")];
        check("s3", &endpoints, &[("endpoint", "https://b")], &want);
    }
}
