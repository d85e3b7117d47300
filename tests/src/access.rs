//! For tests with `access.mode = "tokens"`.

use crate::client::TestClient;
use crate::process_cluster::{ClusterSpec, ProcessCluster};
use model::Role;
use serde_json::{Value, json};
use std::path::Path;

pub const TOKENS_PATH: &str = "/api/v1/ouro/tokens";
/// The tests send many wrong credentials from one address.
pub const TOKEN_SETTINGS: &str =
    "access.mode = \"tokens\"\naccess.max_failures_per_minute = 100000\nlimits.deletion = true\n";

pub fn cluster_with_tokens(program: &str, roles: &[(Role, usize)]) -> ProcessCluster {
    let role_settings = &Role::ALL.map(|role| (role, TOKEN_SETTINGS));
    ProcessCluster::new(program, ClusterSpec { roles, role_settings, ..ClusterSpec::default() })
}

/// Returns an administrator's token, as `ouro login --print-token` does.
pub async fn admin_token(data: &Path) -> String {
    use access::accounts::login_socket::{LoginRequest, request_login};
    request_login(data, LoginRequest::Token).await.expect("the socket answers").expect("a token")
}

pub async fn create_token(creator: &TestClient, tenant: &str, rights: &[&str], expires_in: Option<&str>) -> String {
    let body = json!({"name": tenant, "tenants": [tenant], "rights": rights, "expires_in": expires_in});
    let answer = creator.send("POST", TOKENS_PATH, &[], body.to_string()).await.expect("an answer");
    answer.assert_status("a new token", 201, &[]);
    serde_json::from_str::<Value>(&answer.text).expect("JSON")["token"].as_str().expect("a token").to_owned()
}

/// Returns the status.
pub async fn revoke_token(revoker: &TestClient, token: &str) -> u16 {
    let id = token.split('_').nth(1).expect("an id");
    revoker.send("DELETE", &format!("{TOKENS_PATH}/{id}"), &[], "").await.expect("an answer").status
}

/// The same id with another secret.
pub fn forge_token(token: &str) -> String {
    format!("{}{}", &token[..token.len() - 64], "0".repeat(64))
}
