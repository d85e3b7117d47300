//! `ouro tokens`, `ouro groups` and `ouro sessions`.

use crate::args::{ConnectionArgs, GroupsSubcommand, ScopeArgs, SessionsSubcommand, ShowArgs, TokensSubcommand};
use crate::output::json_output::fetch_or_print;
use crate::output::table::format_table;
use access::accounts::{CredentialSummary, GroupSummary, IssuedSentryKey, SentryKeyRequest, TokenRequest};
use anyhow::Context;
use client::http::{ApiClient, normalize_address};
use control::credentials::{AccessScope, GroupMapping, SecretToken};
use model::TenantId;
use printing::format_relative;
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub(super) const API_PATH: &str = "/api/v1/ouro";

/// Prints only the token to standard output, so that it can be redirected into a file.
pub async fn run_tokens_command(command: TokensSubcommand) -> anyhow::Result<()> {
    match command {
        TokensSubcommand::Create { name, expires_in, scope } => {
            create_token(&scope.server, TokenRequest { name, scope: parse_scope(&scope)?, expires_in }).await
        }
        TokensSubcommand::Dsn { application, expires_in, server } => {
            create_dsn(&server, SentryKeyRequest { application, expires_in }).await
        }
        TokensSubcommand::List(show) => list_credentials(&show, "tokens").await,
        TokensSubcommand::Revoke { id, server } => {
            // A whole token must not end in a URL.
            let id = SecretToken::parse(&id).map_or(id, |token| token.id().to_owned());
            remove_item(&server, "tokens", &id).await.map(|()| eprintln!("token {id} is revoked"))
        }
        TokensSubcommand::Generate => {
            let token = SecretToken::generate();
            println!("{}", token.expose());
            eprintln!("sha256: \"{}\"", String::from(token.hash()));
            Ok(())
        }
    }
}

pub async fn run_sessions_command(command: SessionsSubcommand) -> anyhow::Result<()> {
    match command {
        SessionsSubcommand::List(show) => list_credentials(&show, "sessions").await,
        SessionsSubcommand::Revoke { id, server } => {
            remove_item(&server, "sessions", &id).await.map(|()| eprintln!("session {id} has ended"))
        }
    }
}

pub async fn run_groups_command(command: GroupsSubcommand) -> anyhow::Result<()> {
    match command {
        GroupsSubcommand::Set { name, template, scope } => {
            let mapping = GroupMapping { scope: parse_scope(&scope)?, template };
            ApiClient::new(&scope.server)?
                .change(Method::PUT, &item_path("groups", &name), serde_json::to_string(&mapping)?)
                .await?;
            eprintln!("group {name}: {mapping}");
            Ok(())
        }
        GroupsSubcommand::List(show) => {
            print_list(&show, "groups", &["group", "rights", "template", "defined by"], group_row).await
        }
        GroupsSubcommand::Remove { name, server } => {
            remove_item(&server, "groups", &name).await.map(|()| eprintln!("group {name} is removed"))
        }
    }
}

pub(super) fn parse_scope(args: &ScopeArgs) -> anyhow::Result<AccessScope> {
    let names = args.server.tenant.iter().flat_map(|names| names.split([',', '|']));
    let tenants: Vec<_> = names.map(|name| TenantId::new(name.trim())).collect::<Result<_, _>>().context("--tenant")?;
    Ok(AccessScope {
        tenants: tenants.into_iter().collect(),
        all_tenants: args.all_tenants,
        rights: args.rights.iter().copied().collect(),
        admin: args.admin,
    })
}

async fn create_token(server: &ConnectionArgs, request: TokenRequest) -> anyhow::Result<()> {
    let text = ApiClient::new(server)?
        .change(Method::POST, &format!("{API_PATH}/tokens"), serde_json::to_string(&request)?)
        .await?;
    let token = serde_json::from_str::<Value>(&text)?["token"]
        .as_str()
        .and_then(SecretToken::parse)
        .context("the response has no token")?;
    eprintln!("token {} ({}): {}. It is not shown again.", request.name, token.id(), request.scope);
    println!("{}", token.expose());
    Ok(())
}

async fn create_dsn(server: &ConnectionArgs, request: SentryKeyRequest) -> anyhow::Result<()> {
    let client = ApiClient::new(server)?;
    // In a cluster, pushes can have another address than queries. Only queriers tell it.
    let session: Value = client.get_json(&format!("{API_PATH}/session"), &[]).await.unwrap_or_default();
    let address = normalize_address(session["push_url"].as_str().unwrap_or(&server.address))?;

    let text =
        client.change(Method::POST, &format!("{API_PATH}/sentry-keys"), serde_json::to_string(&request)?).await?;
    let IssuedSentryKey { id, key, path } = serde_json::from_str(&text)?;
    if let Some(id) = id {
        eprintln!("Sentry key {} ({id}). It is not shown again.", request.application);
    }
    println!("{}{path}", address.replacen("://", &format!("://{key}@"), 1));
    Ok(())
}

async fn list_credentials(show: &ShowArgs, list: &str) -> anyhow::Result<()> {
    print_list(show, list, &["id", "name", "rights", "expires", "last used", "created by"], credential_row).await
}

fn credential_row(summary: CredentialSummary) -> Vec<String> {
    let CredentialSummary { id, name, scope, groups, application, created_by, expires, last_used } = summary;
    let rights = if application.is_some() {
        format!("Sentry DSN for {}", Vec::from_iter(scope.tenants.iter().map(TenantId::as_str)).join(", "))
    } else if groups.is_empty() {
        scope.to_string()
    } else {
        format!("groups {}", groups.join(", "))
    };
    let last_used = last_used.map_or(if id.is_some() { "never" } else { "-" }.into(), format_relative);
    vec![id.unwrap_or("-".into()), name, rights, expires.map_or("never".into(), format_relative), last_used, created_by]
}

fn group_row(group: GroupSummary) -> Vec<String> {
    let source = if group.from_settings { "access.groups" } else { "API" };
    vec![group.name, group.scope.to_string(), group.template.unwrap_or("-".into()), source.into()]
}

pub(super) async fn print_list<T: DeserializeOwned>(
    show: &ShowArgs,
    list: &str,
    header: &[&str],
    row: fn(T) -> Vec<String>,
) -> anyhow::Result<()> {
    let Some(items) = fetch_or_print::<Vec<T>>(show, &format!("{API_PATH}/{list}")).await? else { return Ok(()) };
    let rows: Vec<_> = items.into_iter().map(row).collect();
    let text =
        if rows.is_empty() { format!("there are no {list} that you manage\n") } else { format_table(header, &rows) };
    print!("{text}");
    Ok(())
}

pub(super) async fn remove_item(server: &ConnectionArgs, list: &str, name: &str) -> anyhow::Result<()> {
    ApiClient::new(server)?.change(Method::DELETE, &item_path(list, name), String::new()).await.map(drop)
}

/// Names of groups can contain slashes and spaces.
pub(super) fn item_path(list: &str, name: &str) -> String {
    format!("{API_PATH}/{list}/{}", model::percent::encode(name))
}
