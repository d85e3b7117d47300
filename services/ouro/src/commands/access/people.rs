//! `ouro people`.

use super::credentials::{API_PATH, item_path, parse_scope, print_list, remove_item};
use crate::args::{PeopleSubcommand, ShowArgs};
use crate::output::table::format_table;
use access::accounts::{CreationSummary, DEPARTURE_WARNING_HEADER, IssuedInvitation, PersonSummary, TokenRequest};
use anyhow::bail;
use client::ConnectionArgs;
use client::http::{ApiClient, normalize_address};
use control::credentials::SecretToken;
use model::clock::unix_seconds;
use printing::format_relative;
use reqwest::Method;

/// Prints only the link to standard output.
pub async fn run_people_command(command: PeopleSubcommand) -> anyhow::Result<()> {
    match command {
        PeopleSubcommand::Invite { name, expires_in, scope } => {
            invite_person(&scope.server, TokenRequest { name, scope: parse_scope(&scope)?, expires_in }).await
        }
        PeopleSubcommand::List(show) => {
            print_list(&show, "people", &["id", "name", "rights", "status", "invited by"], person_row).await
        }
        PeopleSubcommand::Remove { id, server } => {
            let id = without_secret(&id);
            remove_item(&server, "people", &id).await?;
            eprintln!("{id} is removed; `ouro people offboard {id}` lists what is left of theirs");
            Ok(())
        }
        PeopleSubcommand::Offboard { person, end, keep, show } => {
            offboard_person(&show, &without_secret(&person), &keep, end).await
        }
    }
}

/// Replaces a whole key or link, which must not end in a URL, with its id.
fn without_secret(text: &str) -> String {
    let secret = text.rsplit('=').next().and_then(SecretToken::parse);
    secret.as_ref().map_or(text, SecretToken::id).to_owned()
}

async fn offboard_person(show: &ShowArgs, person: &str, keep: &[String], should_end: bool) -> anyhow::Result<()> {
    let client = ApiClient::new(&show.server)?;
    let path = format!("{}/creations", item_path("people", person));
    let kept_ids = Vec::from_iter(keep.iter().map(|id| without_secret(id)));
    if !kept_ids.is_empty() {
        // A mistyped id would end what was meant to stay.
        let all: Vec<CreationSummary> = serde_json::from_str(&client.get(&path, &[]).await?)?;
        if let Some(unknown) = kept_ids.iter().find(|id| all.iter().all(|item| item.id != **id)) {
            bail!("--keep: the list for {person} has no id {unknown}");
        }
    }

    let method = if should_end { Method::DELETE } else { Method::GET };
    let (headers, text) = client.call(method, &format!("{path}?keep={}", kept_ids.join(","))).await?;
    for warning in headers.get_all(DEPARTURE_WARNING_HEADER) {
        eprintln!("warning: {}", String::from_utf8_lossy(warning.as_bytes()));
    }
    if show.json {
        printing::print_json(&text);
        return Ok(());
    }

    let items: Vec<CreationSummary> = serde_json::from_str(&text)?;
    if items.is_empty() {
        bail!(
            "you manage nothing that {person} has or has made; `ouro people list` and `ouro sessions list` show names"
        );
    }
    let rows = Vec::from_iter(items.into_iter().map(creation_row));
    let table = format_table(&["kind", "name", "last used", "created by", "id"], &rows);
    print!("{table}");
    if !should_end {
        eprintln!("Nothing has changed; --end ends all of these.");
    } else if headers.contains_key(DEPARTURE_WARNING_HEADER) {
        eprintln!("Only these have ended; the warnings above say what stays.");
    } else {
        eprintln!("All of these have ended.");
    }
    Ok(())
}

fn creation_row(item: CreationSummary) -> Vec<String> {
    vec![item.kind, item.name, item.last_used.map_or("-".into(), format_relative), item.created_by, item.id]
}

async fn invite_person(server: &ConnectionArgs, request: TokenRequest) -> anyhow::Result<()> {
    let body = serde_json::to_string(&request)?;
    let text = ApiClient::new(server)?.change(Method::POST, &format!("{API_PATH}/people"), body).await?;
    let IssuedInvitation { id, mut link, expires } = serde_json::from_str(&text)?;
    let expiry = expires.map_or("never".into(), format_relative);
    eprintln!("invitation {} ({id}): {}. The link works once, and expires {expiry}.", request.name, request.scope);
    if link.starts_with('/') {
        eprintln!("If others reach Ouro at another address, set access.public_url.");
        link.insert_str(0, &normalize_address(&server.address)?);
    }
    println!("{link}");
    Ok(())
}

fn person_row(person: PersonSummary) -> Vec<String> {
    let status = match (person.expires, person.last_used) {
        (Some(expires), _) if person.joined.is_some() => format!("joined, key ends {}", format_relative(expires)),
        (Some(expires), _) if expires <= unix_seconds() => "invitation expired".into(),
        (Some(expires), _) => format!("invited, expires {}", format_relative(expires)),
        (None, Some(last_used)) => format!("last seen {}", format_relative(last_used)),
        (None, None) => "joined".into(),
    };
    vec![person.id, person.name, person.scope.to_string(), status, person.invited_by]
}
