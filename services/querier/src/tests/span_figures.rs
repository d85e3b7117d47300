//! Every figure that comes from spans equals that of a plain model: in heads, and after flushes, merges, deletes and
//! sampling. `OURO_SEEDS=20` tries more spans.

mod figures;
mod random_spans;

use super::*;
use axum::Router;
use axum::body::{Body, to_bytes};
use documents::fixture::DocumentFixture;
use figures::{FigureSource, SpanFigure, all_figures};
use judge::{ApplicationJudge, OperationSelection, ReportSelection};
use random_spans::{DAYS, FIRST_SECOND, HOUR, end_of, random_batches, service_of};
use serde_json::{Value, json};
use spans::fixture::{PlainSpan, encode_request};
use tenancy::{RequestCaller, TenantLimits};
use tower::ServiceExt;

const SHARDS: u32 = 2;
const SAMPLED_SHARE: f64 = 0.4;
/// After sampling, figures from rows may be off by this many standard deviations. Those from counts stay exact.
const MAX_DEVIATIONS: f64 = 4.0;

struct FigureTest {
    seed: u8,
    chance: TestChoices,
    world: TestWorld,
    routes: Router,
    judge: ApplicationJudge,
    /// Each visible span once.
    spans: Vec<PlainSpan>,
    kept_share: f64,
    mismatches: Vec<String>,
}

#[test]
fn all_figures_equal_those_of_the_model() {
    let seeds = std::env::var("OURO_SEEDS").map_or(1, |seeds| seeds.parse().expect("a number below 256"));
    let _within = RUNTIME.enter();
    (0..seeds).for_each(|seed| FigureTest::new(seed).run());
}

impl FigureTest {
    fn new(seed: u8) -> FigureTest {
        let world = TestWorld::new(Signal::Traces, SHARDS);
        let routes = crate::router(world.querier(default_limits()));
        let judge = world.judge(&RUNTIME.block_on(DocumentFixture::start()));
        FigureTest {
            seed,
            chance: seeded_choices(seed),
            world,
            routes,
            judge,
            spans: Vec::new(),
            kept_share: 1.0,
            mismatches: Vec::new(),
        }
    }

    fn run(mut self) {
        let batches = random_batches(&mut self.chance);
        let (first, rest) = batches.split_at(4);
        first.iter().for_each(|batch| self.send(batch));
        self.check("in heads");

        for batch in rest {
            self.chance.flush_and_merge(&self.world, SHARDS);
            self.send(batch);
        }
        self.check("in heads, segments and blocks");

        let range = TimeRange::new(0, (FIRST_SECOND + 36 * HOUR) * SECOND);
        self.delete(r#"{name="GET /b"}"#, range, |span| span.name == "GET /b");
        self.check("with a delete request");

        for shard in 0..SHARDS {
            self.world.write_segment(shard);
            self.world.drop_flushed(shard);
        }
        self.world.merge_objects(self.chance.choose(2), usize::MAX, 40_000);
        self.check("after a merge");

        let mut limits = TenantLimits::default();
        limits.traces.sampling.keep = r#"{status=error && name="GET /a"}"#.into();
        limits.traces.sampling.share = SAMPLED_SHARE;
        self.kept_share = SAMPLED_SHARE;
        self.world.sample_objects(&limits);
        assert!(self.world.stored_rows() < self.spans.len() as u64);
        self.check("after sampling");

        let versions = [
            self.delete(r#"{name="render" || span.other=1}"#, range, |span| span.name == "render"),
            self.delete(r#"{.service.name="api"}"#, TimeRange::ALL, |span| service_of(span) == "api"),
            self.delete(r#"{kind=server && !(duration >= 0)}"#, TimeRange::ALL, |_| false),
        ];
        self.check("with delete requests after sampling");
        self.world.rewrite_objects();
        versions.into_iter().for_each(|version| self.world.finish_delete(version));
        self.check("after their rewrite");

        assert!(self.mismatches.is_empty(), "seed {}:\n{}", self.seed, self.mismatches.join("\n"));
    }

    fn send(&mut self, batch: &[PlainSpan]) {
        let body = encode_request(batch);
        let header = batch_header(BodyFormat::Opaque(Signal::Traces), batch.len(), &body, TimeRange::ALL, Vec::new());
        self.world.append(self.chance.choose(SHARDS as usize) as u32, &header, &body);
        for span in batch {
            if !self.spans.contains(span) {
                self.spans.push(span.clone());
            }
        }
        self.world.set_clock(self.spans.iter().map(end_of).max().unwrap_or(0) / 1_000_000);
    }

    fn delete(&mut self, query: &str, range: TimeRange, matches: fn(&PlainSpan) -> bool) -> u64 {
        self.spans.retain(|span| !(matches(span) && range.contains(span.start)));
        self.world.request_delete(query, range)
    }

    fn check(&mut self, stage: &str) {
        let start = FIRST_SECOND + 6 * HOUR * self.chance.choose(4 * DAYS) as i64;
        let some_hours = TimeRange::new(start, start + 6 * HOUR * (1 + self.chance.choose(3) as i64));
        let all_days = TimeRange::new(FIRST_SECOND - 24 * HOUR, FIRST_SECOND + 24 * HOUR * (DAYS as i64 + 2));

        let figures = all_figures(&self.spans);
        for (seconds, tenants) in [(some_hours, "acme|empty"), (all_days, "acme")] {
            let mut answers = BTreeMap::new();
            for figure in &figures {
                let answer = answers
                    .entry(figure.source.url(seconds))
                    .or_insert_with(|| self.ask(&figure.source, seconds, tenants));
                self.compare(figure, figure.source.values(answer), seconds, stage);
            }
        }
    }

    fn compare(&mut self, figure: &SpanFigure, found: BTreeMap<String, f64>, seconds: TimeRange, stage: &str) {
        let times = TimeRange::new(seconds.min * SECOND, seconds.max * SECOND);
        let mut by_trace: BTreeMap<&str, BTreeMap<u128, f64>> = found.keys().map(|key| (&**key, [].into())).collect();
        for term in figure.terms.iter().filter(|term| times.contains(term.time)) {
            *by_trace.entry(&term.labels).or_default().entry(term.trace).or_default() += term.value;
        }
        if matches!(figure.source, FigureSource::Home(_)) {
            // A service loses its tile some time after a day without requests.
            let last_day = TimeRange::new(times.max - 24 * HOUR * SECOND, times.max);
            let recent = || figure.terms.iter().filter(|term| term.value > 0.0 && last_day.contains(term.time));
            by_trace.retain(|service, _| found.contains_key(*service) || recent().any(|term| term.labels == *service));
        }

        let reads_rows = matches!(figure.source, FigureSource::TraceqlOfRows(_) | FigureSource::Operations(_));
        for (labels, traces) in by_trace {
            let want: f64 = traces.values().sum();
            let variance: f64 = traces.values().map(|value| value * value * (1.0 / self.kept_share - 1.0)).sum();
            let allowed = 1e-3 + if reads_rows { MAX_DEVIATIONS * variance.sqrt() } else { 0.0 };
            let found = found.get(labels).copied().unwrap_or(0.0);
            if !(want - allowed..=want + allowed).contains(&found) {
                let context = (stage, &figure.source, seconds, labels);
                self.mismatches.push(format!("{found} instead of {want} ± {allowed}: {context:?}"));
            }
        }
    }

    fn ask(&self, source: &FigureSource, seconds: TimeRange, tenants: &str) -> Value {
        let admitted = admit(tenants);
        let range_ns = (seconds.min * SECOND, seconds.max * SECOND);
        match source {
            FigureSource::Operations(_) => {
                let all = OperationSelection { service: None, spans: Default::default(), order: Default::default() };
                json!(
                    RUNTIME
                        .block_on(self.judge.list_operations(admitted, Default::default(), range_ns, all))
                        .expect("answers")
                )
            }
            FigureSource::Home(_) => {
                let memory = model::MemoryPool::unlimited().new_query();
                let selection =
                    ReportSelection { admitted, range_ns, matchers: Vec::new(), options: Default::default(), memory };
                json!(RUNTIME.block_on(self.judge.report_overview(selection)).expect("answers"))
            }
            _ => self.get(&source.url(seconds), tenants),
        }
    }

    fn get(&self, url: &str, tenants: &str) -> Value {
        let request = http::Request::get(url).extension(RequestCaller::trusted_for(tenants)).body(Body::empty());
        let response = RUNTIME.block_on(self.routes.clone().oneshot(request.expect("a request"))).expect("answers");
        let status = response.status();
        let body = RUNTIME.block_on(to_bytes(response.into_body(), usize::MAX)).expect("a body");
        assert!(status.is_success(), "{url}: {body:?}");
        serde_json::from_slice(&body).expect("JSON")
    }
}
