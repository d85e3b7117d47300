//! Sign-in with GitHub. It issues no ID tokens for people, so its REST API says who they are.

use crate::oidc::code_flow::{SignInAttempt, with_form};
use crate::oidc::error::OidcError;
use crate::oidc::issuer::{build_http_client, fetch_json, parse_provider_url, send_request};
use reqwest::Client;
use serde_json::Value;
use std::collections::BTreeSet;
use url::Url;

/// Shows private memberships of organisations, and teams. It gives no access to repositories.
const SCOPE: &str = "read:org";
/// The most that GitHub allows.
const PAGE_SIZE: usize = 100;
const MAX_PAGES: usize = 20;
const MAX_PARENT_LOOKUPS: usize = 100;

/// Ouro as an OAuth app of github.com or of GitHub Enterprise.
pub struct GithubClient {
    id: String,
    redirect_url: String,
    /// Both end with a slash.
    web_url: Url,
    api_url: Url,
    http: Client,
}

#[derive(Debug, PartialEq, Eq)]
pub struct GithubAccount {
    /// Never changes, whereas a login can pass to another person.
    pub id: u64,
    pub login: String,
    /// `organisation` and `organisation/team`, in lower case. The member of a team is one of all teams above it.
    pub memberships: Vec<String>,
}

/// All names are in lower case.
struct GithubTeam {
    organisation: String,
    slug: String,
    parent_slug: Option<String>,
}

impl GithubClient {
    /// Without `api_url`, the address of the API follows from `web_url`. `authorities` is PEM that replaces the system's
    /// certificate authorities.
    pub(crate) fn new(
        id: &str,
        redirect_url: String,
        web_url: &str,
        api_url: Option<&str>,
        authorities: Option<&[u8]>,
    ) -> Result<GithubClient, String> {
        let web_url = parse_base_url(web_url)?;
        let api_url = parse_base_url(api_url.unwrap_or(&default_api_url(&web_url)))?;
        let http = build_http_client(&api_url, authorities)?;
        Ok(GithubClient { id: id.to_owned(), redirect_url, web_url, api_url, http })
    }

    /// Returns where to send the browser.
    pub fn authorization_url(&self, attempt: &SignInAttempt) -> Url {
        let mut url = self.web_url.clone();
        url.set_path(&format!("{}login/oauth/authorize", self.web_url.path()));
        url.query_pairs_mut().extend_pairs([
            ("client_id", self.id.as_str()),
            ("redirect_uri", &self.redirect_url),
            ("scope", SCOPE),
            ("state", &attempt.state()),
            ("code_challenge", &attempt.challenge()),
            ("code_challenge_method", "S256"),
        ]);
        url
    }

    /// Exchanges the code that the browser brought back for the person's account. The caller has compared `state`.
    /// GitHub's access token is not kept.
    pub async fn redeem_code(
        &self,
        attempt: &SignInAttempt,
        code: &str,
        secret: &str,
    ) -> Result<GithubAccount, OidcError> {
        let form = [
            ("client_id", self.id.as_str()),
            ("client_secret", secret),
            ("code", code),
            ("redirect_uri", &self.redirect_url),
            ("code_verifier", &attempt.verifier),
        ];
        let request = self.http.post(format!("{}login/oauth/access_token", self.web_url));
        let answer = fetch_json(with_form(request, &form)).await?;
        let token = answer["access_token"].as_str().ok_or_else(|| missing("an access token"))?;
        let ((user, _), organisations, teams) = tokio::try_join!(
            self.fetch_page("user", token),
            self.fetch_list("user/orgs", token, |organisation| read_name(&organisation["login"])),
            self.fetch_list("user/teams", token, read_team),
        )?;
        Ok(GithubAccount {
            id: user["id"].as_u64().ok_or_else(|| missing("the id of the account"))?,
            login: user["login"].as_str().ok_or_else(|| missing("the login of the account"))?.to_owned(),
            memberships: [organisations, self.with_ancestors(teams, token).await].concat(),
        })
    }

    /// Returns the names of these teams and of all above them. GitHub names only the direct parent of each.
    async fn with_ancestors(&self, teams: Vec<GithubTeam>, token: &str) -> Vec<String> {
        let mut names: BTreeSet<_> = teams.iter().map(|team| format!("{}/{}", team.organisation, team.slug)).collect();
        let mut lookups = 0;
        for GithubTeam { organisation, mut parent_slug, .. } in teams {
            while let Some(slug) = parent_slug.take()
                && names.insert(format!("{organisation}/{slug}"))
                && lookups < MAX_PARENT_LOOKUPS
            {
                lookups += 1;
                match self.fetch_page(&format!("orgs/{organisation}/teams/{slug}"), token).await {
                    Ok((team, _)) => parent_slug = read_name(&team["parent"]["slug"]),
                    // The team may be of an unrelated organisation, which must not prevent the sign-in.
                    Err(error) => {
                        tracing::warn!(%error, organisation, team = slug, "cannot read a GitHub team's parent")
                    }
                }
            }
        }
        names.into_iter().collect()
    }

    /// Counts pages itself instead of following the address in `Link`, so that the token goes to no other host.
    async fn fetch_list<T>(
        &self,
        path: &str,
        token: &str,
        read_item: fn(&Value) -> Option<T>,
    ) -> Result<Vec<T>, OidcError> {
        let mut list = Vec::new();
        for number in 1..=MAX_PAGES {
            let (page, has_next) =
                self.fetch_page(&format!("{path}?per_page={PAGE_SIZE}&page={number}"), token).await?;
            let items = page.as_array().ok_or_else(|| missing(&format!("a list for /{path}")))?;
            list.extend(items.iter().filter_map(read_item));
            if !has_next {
                return Ok(list);
            }
        }
        Err(OidcError::Unavailable(format!("/{path} has more than {MAX_PAGES} pages, which is the limit")))
    }

    /// Also returns whether there is a further page.
    async fn fetch_page(&self, path: &str, token: &str) -> Result<(Value, bool), OidcError> {
        let request = self.http.get(format!("{}{path}", self.api_url)).bearer_auth(token);
        let (response, json) = send_request(request.header("accept", "application/vnd.github+json")).await?;
        if !response.status().is_success() {
            let message = json["message"].as_str().unwrap_or_default();
            return Err(OidcError::failed_request(response.url(), response.status(), message));
        }
        let links = response.headers().get("link").and_then(|links| links.to_str().ok());
        Ok((json, links.is_some_and(|links| links.contains("rel=\"next\""))))
    }
}

fn read_team(team: &Value) -> Option<GithubTeam> {
    Some(GithubTeam {
        organisation: read_name(&team["organization"]["login"])?,
        slug: read_name(&team["slug"])?,
        parent_slug: read_name(&team["parent"]["slug"]),
    })
}

fn read_name(name: &Value) -> Option<String> {
    name.as_str().map(str::to_ascii_lowercase)
}

fn missing(what: &str) -> OidcError {
    OidcError::Unavailable(format!("GitHub did not send {what}"))
}

fn parse_base_url(text: &str) -> Result<Url, String> {
    parse_provider_url(&format!("{}/", text.trim_end_matches('/')))
}

fn default_api_url(web_url: &Url) -> String {
    match web_url.host_str() {
        Some(host) if host == "github.com" || host.ends_with(".ghe.com") => format!("https://api.{host}"),
        _ => format!("{web_url}api/v3"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_the_api_follows_from_that_of_the_site() {
        for (site, api) in [
            ("https://github.com", "https://api.github.com"),
            ("https://team.ghe.com/", "https://api.team.ghe.com"),
            ("https://git.example.org:8443", "https://git.example.org:8443/api/v3"),
        ] {
            assert_eq!(default_api_url(&parse_base_url(site).expect("a URL")), api);
        }
    }
}
