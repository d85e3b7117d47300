//! `ouro login`: gets the administrator's access from the server on this machine.

use crate::args::LoginArgs;
use crate::commands::stored::data_folder;
use access::accounts::login_socket::{LoginRequest, request_login};
use anyhow::anyhow;
use std::io::ErrorKind;

pub async fn print_login(args: LoginArgs) -> anyhow::Result<()> {
    let data = data_folder(&args.location)?;
    let request = if args.print_token { LoginRequest::Token } else { LoginRequest::Link };
    let answer = request_login(&data, request).await.map_err(|error| {
        let advice = match error.kind() {
            ErrorKind::PermissionDenied => "run this as root, or as the server's user",
            _ => "it must be running with access.mode: tokens; name its folder with --data or --config",
        };
        anyhow!("cannot reach the server or ingester with the data folder {}: {error}; {advice}", data.display())
    })?;
    let secret = answer?;
    if !args.print_token {
        eprintln!("Open this link to sign in as the administrator. It works once, within an hour.");
    }
    println!("{secret}");
    Ok(())
}
