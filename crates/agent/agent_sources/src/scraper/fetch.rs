//! Requests a target, and parses the response while it arrives.

use crate::scraper::config::ScrapeSettings;
use crate::scraper::error::ScrapeError;
use crate::scraper::inflate::GzipInflater;
use crate::scraper::schedule::ParsingSlice;
use crate::scraper::series::ScrapedSeries;
use exposition::{ExpositionParser, ParserOptions};
use model::ByteSize;
use outbound::{HttpClient, parse_http_url};
use reqwest::header::{ACCEPT, ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, HeaderName, LOCATION};
use reqwest::{Method, Response, StatusCode};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex as AsyncMutex;

const TIMEOUT_HEADER: &str = "x-prometheus-scrape-timeout-seconds";
const MAX_LOCAL_REDIRECTS: usize = 3;
/// Other tasks can run between pieces of this size.
const PARSE_PIECE_BYTES: usize = 4 << 10;

pub(crate) struct TargetFetcher {
    client: HttpClient,
    url: String,
    settings: Arc<ScrapeSettings>,
    pub timeout: Duration,
    accept_header: String,
    key_seed: u64,
}

impl TargetFetcher {
    pub fn new(client: HttpClient, url: String, settings: Arc<ScrapeSettings>) -> TargetFetcher {
        TargetFetcher {
            timeout: settings.timeout.min(settings.interval),
            accept_header: settings.accept_header(),
            key_seed: RandomState::new().hash_one(&url),
            client,
            url,
            settings,
        }
    }

    /// Adds the samples of one response to `series`. Returns its size after decompression.
    pub async fn fetch(&self, series: &mut ScrapedSeries) -> Result<u64, ScrapeError> {
        let fetch = async { self.read_response(self.request().await?, series).await };
        tokio::time::timeout(self.timeout, fetch).await.map_err(|_| ScrapeError::Timeout(self.timeout))?
    }

    async fn request(&self) -> Result<Response, ScrapeError> {
        let mut response = self.send(&self.url).await?;
        let mut url = parse_http_url(&self.url)?;
        let mut redirects = 0;
        while response.status().is_redirection() {
            let location = url.join(header(&response, LOCATION)).ok();
            let location = location.filter(|location| location.origin() == url.origin());
            let may_follow = self.settings.follows_local_redirects && redirects < MAX_LOCAL_REDIRECTS;
            url = location.filter(|_| may_follow).ok_or(ScrapeError::Redirect)?;
            response = self.send(url.as_str()).await?;
            redirects += 1;
        }
        if response.status() == StatusCode::OK { Ok(response) } else { Err(ScrapeError::Status(response.status())) }
    }

    async fn send(&self, url: &str) -> Result<Response, ScrapeError> {
        let request = self.client.request(Method::GET, url)?;
        let request = request
            .header(ACCEPT, &self.accept_header)
            .header(ACCEPT_ENCODING, if self.settings.enable_compression { "gzip" } else { "identity" })
            .header(TIMEOUT_HEADER, self.timeout.as_secs_f64().to_string());
        Ok(request.send().await?)
    }

    async fn read_response(&self, mut response: Response, series: &mut ScrapedSeries) -> Result<u64, ScrapeError> {
        let mut inflater = header(&response, CONTENT_ENCODING).eq_ignore_ascii_case("gzip").then(GzipInflater::new);
        let mut body = BodyReader {
            parser: self.parser_for(&response),
            parse_turn: Arc::clone(&series.share.parse_turn),
            series,
            read_bytes: 0,
            limit: self.settings.limits.body_size_limit,
            time_slice: ParsingSlice::begin(),
        };
        let mut received_bytes = 0;
        while let Some(chunk) = response.chunk().await? {
            // An endless gzip stream need not have any output.
            received_bytes += chunk.len() as u64;
            if received_bytes > body.limit.0 {
                return Err(ScrapeError::BodySize(body.limit));
            }
            match &mut inflater {
                Some(inflater) => body.read_compressed(inflater, &chunk).await?,
                None => body.read(&chunk).await?,
            }
        }
        inflater.as_ref().map(GzipInflater::finish).transpose()?;
        body.finish()
    }

    fn parser_for(&self, response: &Response) -> ExpositionParser {
        let options = ParserOptions {
            max_item_bytes: self.settings.limits.line_size_limit.as_usize(),
            key_seed: self.key_seed,
            reads_native_histograms: self.settings.scrape_native_histograms,
            always_reads_classic_histograms: self.settings.always_scrape_classic_histograms,
        };
        ExpositionParser::new(self.settings.fallback_protocol.format_of(header(response, CONTENT_TYPE)), options)
    }
}

fn header(response: &Response, name: HeaderName) -> &str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

struct BodyReader<'a> {
    parser: ExpositionParser,
    parse_turn: Arc<AsyncMutex<()>>,
    series: &'a mut ScrapedSeries,
    read_bytes: u64,
    limit: ByteSize,
    time_slice: ParsingSlice,
}

impl BodyReader<'_> {
    async fn read_compressed(&mut self, inflater: &mut GzipInflater, mut chunk: &[u8]) -> Result<(), ScrapeError> {
        while let Some(output) = inflater.inflate(&mut chunk)? {
            self.read(output).await?;
            // An empty output has taken time too.
            let _turn = self.parse_turn.lock().await;
            self.time_slice.yield_if_used().await;
        }
        Ok(())
    }

    async fn read(&mut self, bytes: &[u8]) -> Result<(), ScrapeError> {
        self.read_bytes += bytes.len() as u64;
        if self.read_bytes > self.limit.0 {
            return Err(ScrapeError::BodySize(self.limit));
        }
        for piece in bytes.chunks(PARSE_PIECE_BYTES) {
            let _turn = self.parse_turn.lock().await;
            self.parser.push(piece, |item| self.series.add(item))?;
            self.series.check_memory()?;
            self.time_slice.yield_if_used().await;
        }
        Ok(())
    }

    fn finish(mut self) -> Result<u64, ScrapeError> {
        self.parser.finish(|item| self.series.add(item))?;
        Ok(self.read_bytes)
    }
}
