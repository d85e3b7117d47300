//! `ouro catalog adopt`: makes a running installation the owner of its bucket.

use crate::args::CatalogAdoptArgs;
use client::http::ApiClient;
use reqwest::Method;

pub async fn adopt_bucket(args: CatalogAdoptArgs) -> anyhow::Result<()> {
    anyhow::ensure!(
        args.force,
        "this replaces the catalog, tokens and rules in the bucket, and the compactor may delete the rows of its \
         previous owner; confirm that with --force"
    );
    print!("{}", ApiClient::new(&args.server)?.change(Method::POST, "/catalog/adopt", String::new()).await?);
    Ok(())
}
