//! Forged tokens, new keys and wrong answers, with a provider in this process. `tests/real` has real providers.

use super::issuer::parse_provider_url;
use crate::oidc::*;
use axum::http::Uri;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring_crypto::hmac;
use ring_crypto::rand::SystemRandom;
use ring_crypto::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};
use std::time::Duration;

struct TestProvider {
    issuer: TokenIssuer,
    key: EcdsaKeyPair,
    /// The answer for each path.
    answers: Arc<Mutex<Value>>,
}

fn generate_key() -> EcdsaKeyPair {
    let random = SystemRandom::new();
    let encoded = EcdsaKeyPair::generate_pkcs8(&ES256, &random).expect("a key");
    EcdsaKeyPair::from_pkcs8(&ES256, encoded.as_ref(), &random).expect("a key")
}

impl TestProvider {
    async fn start() -> TestProvider {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let answers = Arc::new(Mutex::new(json!({"/.well-known/openid-configuration": {
            "issuer": url, "jwks_uri": format!("{url}/keys"), "token_endpoint": format!("{url}/token"),
            "userinfo_endpoint": format!("{url}/user"),
        }})));
        let served = answers.clone();
        let answer = move |uri: Uri| std::future::ready(served.lock().expect("locked")[uri.path()].to_string());
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        let provider =
            TestProvider { issuer: TokenIssuer::new(&url, None, None).expect("valid"), key: generate_key(), answers };
        provider.publish_key();
        provider
    }

    fn client(&self) -> OidcClient<'_> {
        OidcClient {
            issuer: &self.issuer,
            id: "ouro",
            redirect_url: String::new(),
            scopes: &[],
            groups_claim: "groups",
        }
    }

    fn answer(&self, path: &str, value: Value) {
        self.answers.lock().expect("locked")[path] = value;
    }

    fn publish_key(&self) {
        let (x, y) = self.key.public_key().as_ref()[1..].split_at(32);
        let key = json!({"kty": "EC", "crv": "P-256", "x": BASE64.encode(x), "y": BASE64.encode(y)});
        self.answer("/keys", json!({"keys": [{"kty": "future"}, {"kty": "oct", "k": BASE64.encode("shared")}, key]}));
    }

    /// Header and claims of a valid token, with `changes`. `null` removes a claim.
    fn message(&self, algorithm: &str, changes: Value) -> String {
        let expires = jsonwebtoken::get_current_timestamp() + 3600;
        let mut claims = json!({"iss": self.issuer.url(), "aud": "ouro", "sub": "ada", "exp": expires});
        let fields = claims.as_object_mut().expect("an object");
        fields.extend(changes.as_object().cloned().unwrap_or_default());
        fields.retain(|_, value| !value.is_null());
        [json!({"alg": algorithm}), claims].map(|part| BASE64.encode(part.to_string())).join(".")
    }

    fn sign(&self, changes: Value) -> String {
        let message = self.message("ES256", changes);
        format!("{message}.{}", BASE64.encode(self.key.sign(&SystemRandom::new(), message.as_bytes()).expect("signed")))
    }

    async fn accepts(&self, token: &str) -> bool {
        self.issuer.verify(token, &["ouro".into(), "grafana".into()]).await.is_ok()
    }
}

async fn skip_time(duration: Duration) {
    tokio::time::pause();
    tokio::time::advance(duration).await;
    tokio::time::resume();
}

#[tokio::test]
async fn claims_are_checked() {
    let provider = TestProvider::start().await;
    for (changes, is_valid) in [
        (json!({}), true),
        (json!({"aud": ["other", "grafana"]}), true),
        (json!({"aud": "other"}), false),
        (json!({"aud": []}), false),
        (json!({"aud": 1}), false),
        (json!({"aud": null}), false),
        (json!({"iss": "https://other.example.org"}), false),
        (json!({"iss": null}), false),
        (json!({"sub": null}), false),
        (json!({"exp": 1000}), false),
        (json!({"exp": "never"}), false),
        (json!({"exp": null}), false),
        (json!({"nbf": 1u64 << 40}), false),
    ] {
        assert_eq!(provider.accepts(&provider.sign(changes.clone())).await, is_valid, "{changes}");
    }
}

#[tokio::test]
async fn forged_signatures_are_refused() {
    let provider = TestProvider::start().await;
    let valid = provider.sign(json!({}));
    let (_, signature) = valid.rsplit_once('.').expect("three parts");
    let with_hmac = |secret: &[u8]| {
        let message = provider.message("HS256", json!({}));
        format!(
            "{message}.{}",
            BASE64.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), message.as_bytes()))
        )
    };
    for forged in [
        format!("{}.{signature}", provider.message("ES256", json!({"sub": "root"}))),
        format!("{}.", provider.message("none", json!({}))),
        format!("{}.", provider.message("ES256", json!({}))),
        with_hmac(provider.key.public_key().as_ref()),
        with_hmac(b"shared"),
        "..".into(),
    ] {
        assert!(!provider.accepts(&forged).await, "{forged}");
    }
}

#[tokio::test]
async fn keys_follow_the_provider_and_outlast_its_outage() {
    let mut provider = TestProvider::start().await;
    let old = provider.sign(json!({}));
    assert!(provider.accepts(&old).await);
    provider.key = generate_key();
    provider.publish_key();
    skip_time(Duration::from_secs(11)).await;
    assert!(provider.accepts(&provider.sign(json!({}))).await);
    assert!(!provider.accepts(&old).await);
    provider.answer("/keys", Value::Null);
    skip_time(Duration::from_hours(1)).await;
    assert!(provider.accepts(&provider.sign(json!({}))).await);
}

#[tokio::test]
async fn a_sign_in_accepts_only_its_own_answers() {
    let provider = TestProvider::start().await;
    let attempt = SignInAttempt::generate();
    let client = provider.client();
    let nonce = attempt.nonce();
    for (claims, user, want) in [
        (json!({"nonce": nonce, "groups": ["signed"]}), "ada", Some("signed")),
        (json!({"nonce": nonce}), "ada", Some("fetched")),
        (json!({"nonce": nonce}), "bob", None),
        (json!({"nonce": nonce, "azp": "grafana"}), "ada", None),
        (json!({"nonce": SignInAttempt::generate().nonce()}), "ada", None),
        (json!({}), "ada", None),
    ] {
        provider.answer("/token", json!({"id_token": provider.sign(claims.clone()), "access_token": "opaque"}));
        provider.answer("/user", json!({"sub": user, "groups": "fetched"}));
        let got = client.redeem_code(&attempt, "code", None).await.ok();
        assert_eq!(got.as_ref().map(|claims| claims.values("groups")[0]), want, "{claims} {user}");
    }
}

#[tokio::test]
async fn a_sign_in_keeps_the_reasons_that_the_provider_gives() {
    let provider = TestProvider::start().await;
    let attempt = SignInAttempt::generate();
    let client = provider.client();
    let overage = json!({"nonce": attempt.nonce(), "_claim_names": {"groups": "src1"}});
    provider.answer("/token", json!({"id_token": provider.sign(overage), "access_token": "opaque"}));
    provider.answer("/user", json!({"sub": "ada"}));
    let claims = client.redeem_code(&attempt, "code", None).await.expect("claims");
    assert_eq!(["groups", "roles"].map(|claim| claims.has_overage(claim)), [true, false]);

    let description = format!("The secret has expired.\r\nTrace ID: {}", "é".repeat(1000));
    provider.answer("/token", json!({"error": "invalid_client", "error_description": description}));
    let error = client.redeem_code(&attempt, "code", None).await.expect_err("a refusal").to_string();
    assert!(error.contains("invalid_client: The secret has expired. Trace ID: é"), "{error}");
    assert!(error.chars().count() < 600, "{error}");
}

#[test]
fn groups_may_be_nested_and_addresses_must_be_verified() {
    let claims = TokenClaims(json!({"realm": {"roles": ["a", 1, "b"]}, "x.org/team": "c", "email": "ada@example.org"}));
    assert_eq!(
        ["realm.roles", "x.org/team", "email", "none"].map(|claim| claims.values(claim).concat()),
        ["ab", "c", "", ""]
    );
}

#[test]
fn providers_on_other_machines_need_https() {
    let urls = ["https://id.example.org", "http://[::1]:1", "http://id.example.org", "http://127.0.0.1.example.org"];
    assert_eq!(urls.map(|url| parse_provider_url(url).is_ok()), [true, true, false, false]);
}

#[tokio::test]
async fn a_member_of_a_github_team_is_one_of_all_teams_above_it() {
    let provider = TestProvider::start().await;
    let team = |slug, parent| json!({"slug": slug, "parent": {"slug": parent}, "organization": {"login": "Py"}});
    provider.answer("/login/oauth/access_token", json!({"access_token": "token"}));
    provider.answer("/api/v3/user", json!({"id": 7, "login": "kim"}));
    provider.answer("/api/v3/user/orgs", json!([{"login": "Py"}]));
    provider.answer("/api/v3/user/teams", json!([team("a", "B"), team("e", "c")]));
    provider.answer("/api/v3/orgs/py/teams/b", team("b", "c"));
    provider.answer("/api/v3/orgs/py/teams/c", team("c", "d"));

    let client = GithubClient::new("ouro", String::new(), provider.issuer.url(), None, None).expect("valid");
    let account = client.redeem_code(&SignInAttempt::generate(), "code", "secret").await.expect("an account");
    assert_eq!(account.memberships, ["py", "py/a", "py/b", "py/c", "py/d", "py/e"]);
}
