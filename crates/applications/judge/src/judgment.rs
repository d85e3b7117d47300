//! The one judgment of a tenant's applications that Home, the series, messages and assistants show. Times are Unix seconds.

use crate::application_judge::{ApplicationJudge, read_if_available};
use crate::check_ins::read_check_ins;
use crate::dismissals::{DismissalTimes, read_dismissals};
use crate::error::JudgeError;
use crate::marks::read_marks;
use crate::reader::mute_errors;
use crate::records::{KnownRecords, MeasuredTotals, PastJudgment};
use crate::selected_applications::find_whole_applications;
use documents::DocumentView;
use insights::{
    ApplicationHealth, ErrorMark, HABIT_SECONDS, HealthInput, HealthNotes, HealthVerdict, MutedFailures,
    SecondsInterval, has_check_ins, list_namesakes, list_proxies,
};
use model::clock::unix_seconds;
use model::{Labels, Matcher, QueryMemory, TenantId};
use querier::{CountedSummaries, QueryContext, QueryError, QueryOptions, SummaryRequest};
use requests::{
    MeasuredApplications, SiteNames, measure_history, measure_namespaces, measure_processes, measure_sites,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};
use wire::discover::SERVICE_NAME;

/// A page that was opened this long ago still shows the present. The clock of a sender may be as far ahead.
const PRESENT_SECONDS: i64 = 600;
const SECOND_NS: i64 = 1_000_000_000;

#[derive(Clone, Copy, PartialEq)]
pub enum JudgedRows {
    /// For a person, who is warned of what cannot be read.
    Readable,
    /// For a client that accepts no partial answer.
    Complete,
    /// For a round. It fails if another attempt could read more.
    All,
    /// Those that can be read without the bucket.
    Heads,
}

/// What a tenant has saved. While it cannot be read, the marks are those of the last round.
#[derive(Default)]
pub struct SavedOpinions {
    pub view: Option<DocumentView>,
    pub marks: Vec<ErrorMark>,
    pub dismissals: DismissalTimes,
}

#[derive(Default)]
pub struct TenantJudgment {
    pub verdicts: Vec<HealthVerdict>,
    pub warnings: Vec<String>,
    /// Whether the declarations could not be read.
    pub lacks_services: bool,
}

struct JudgmentRequest {
    known: KnownRecords,
    opinions: Arc<SavedOpinions>,
    /// Only those that select a part of an application.
    matchers: Vec<Matcher>,
    rows: JudgedRows,
    now: i64,
    /// Whether `now` is the present, so that later rounds can continue.
    is_present: bool,
}

/// The rows since a second.
struct JudgedInput {
    since: i64,
    lines: CountedSummaries,
    measured: MeasuredApplications,
    /// Without sites and namespaces, which follow from lines.
    sample_totals: MeasuredTotals,
    sites: SiteNames,
    lacks_sites: bool,
    warnings: Vec<String>,
}

impl ApplicationJudge {
    /// Reads the copy in memory, which lacks what was saved in the last second.
    pub(crate) async fn read_opinions(&self, tenant: &TenantId, memory: &QueryMemory) -> Arc<SavedOpinions> {
        let view = read_if_available("documents", async { Ok(self.documents.recent().await?) }).await;
        let mut opinions = SavedOpinions { view, ..SavedOpinions::default() };
        let mut saved = None;
        if let Some(view) = &opinions.view {
            let read = async { Ok((read_marks(view, tenant, memory).await?, read_dismissals(view, tenant).await?)) };
            saved = read_if_available("marks and dismissals", read).await;
        }

        match saved {
            Some(saved) => (opinions.marks, opinions.dismissals) = saved,
            None => opinions.marks.extend(self.records.get(tenant).iter().flat_map(|known| known.marks.clone())),
        }
        Arc::new(opinions)
    }

    /// A record is about a whole application. Matchers that select a part of one get new records of these lines.
    pub(crate) async fn judge(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        opinions: &Arc<SavedOpinions>,
        matchers: &[Matcher],
        rows: JudgedRows,
        now: i64,
    ) -> Result<TenantJudgment, JudgeError> {
        let tenant = admitted.tenant();
        let is_whole = matchers.iter().all(|matcher| matcher.name == SERVICE_NAME);
        let mut selected = None;
        if !is_whole {
            selected = self.find_selected_applications(admitted, matchers, now).await;
        }
        let has_records = is_whole || selected.is_some();
        let partial_matchers = if has_records { Vec::new() } else { matchers.to_vec() };
        let past = PastJudgment::new(tenant, &partial_matchers, now);

        let mut warnings = Vec::new();
        let mut known = self.find_past_records(&past);
        if has_records && known.is_none() {
            match self.load_records(opinions.view.as_ref(), tenant, now).await {
                Ok(loaded) => known = Some(loaded),
                Err(error) if rows == JudgedRows::All => return Err(error),
                Err(error) => warnings.push(format!("health is judged by the stored rows alone: {error}")),
            }
        }

        let is_past = unix_seconds() as i64 - now >= PRESENT_SECONDS;
        let is_present = has_records && known.is_some() && rows != JudgedRows::Heads && !is_past;
        let known = known.unwrap_or_else(|| self.new_records(tenant));
        let request =
            JudgmentRequest { known, opinions: opinions.clone(), matchers: partial_matchers, rows, now, is_present };
        let work = move |context: &QueryContext| Ok((request.run(context)?, context.limits.clone()));
        let (((mut judgment, known), limits), missing_rows) =
            self.querier.run_query(vec![admitted.clone()], choose_options(rows), work).await?;

        // What a round lacks is lost for good. What a person's request lacks may be back for the next round.
        let is_complete = judgment.warnings.is_empty() && missing_rows.is_empty();
        if is_present && (rows == JudgedRows::All || is_complete) {
            self.keep_records(opinions.view.as_ref(), tenant, &limits, known, now);
        } else if is_past && is_complete && warnings.is_empty() && rows != JudgedRows::Heads {
            self.past_records.insert(past, Arc::new(known));
        }
        if let Some(names) = selected {
            judgment.verdicts.retain(|verdict| verdict.label == SERVICE_NAME && names.contains(&verdict.name));
        }
        if is_whole {
            self.add_services(tenant, opinions, &mut judgment, now).await;
            let labels_of = |verdict: &HealthVerdict| Labels::from_pairs([(&*verdict.label, &*verdict.name)]);
            judgment.verdicts.retain(|verdict| Matcher::all_match(matchers, &labels_of(verdict)));
        }
        judgment.warnings.extend(warnings.into_iter().chain(missing_rows));
        Ok(judgment)
    }

    /// Returns `None` after an error too. The selected lines are then judged by themselves.
    async fn find_selected_applications(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        matchers: &[Matcher],
        now: i64,
    ) -> Option<BTreeSet<String>> {
        let matchers = matchers.to_vec();
        let work = move |context: &QueryContext| find_whole_applications(context, &matchers, now);
        let (names, missing_rows) =
            self.querier.run_query(vec![admitted.clone()], QueryOptions::default(), work).await.ok()?;
        if missing_rows.is_empty() { names } else { None }
    }
}

pub fn choose_options(rows: JudgedRows) -> QueryOptions {
    // Rows that are lost for good are no reason to stop judging for ten days.
    // A backlog can outlast a round, so a later round judges its rows.
    let is_round = matches!(rows, JudgedRows::All | JudgedRows::Heads);
    QueryOptions {
        require_complete: rows == JudgedRows::Complete,
        is_default_choice: rows == JudgedRows::Complete,
        needs_heads: is_round,
        skips_backlog: is_round,
        skips_objects: rows == JudgedRows::Heads,
        ..QueryOptions::default()
    }
}

impl JudgmentRequest {
    fn run(&self, context: &QueryContext) -> Result<(TenantJudgment, KnownRecords), QueryError> {
        let (input, of_new_rows) = match self.read_new_rows(context)? {
            Some(input) if !self.known.needs_history(&input.measured, self.now) => (input, None),
            new_rows => (self.read_rows(context, self.now - HABIT_SECONDS)?, new_rows.map(|input| input.measured)),
        };
        let JudgedInput { since, lines, measured, sample_totals, sites, lacks_sites, mut warnings } = input;
        // The whole history can prefer a source with fewer failures, and must not be read again for that.
        let compared = of_new_rows.as_ref().unwrap_or(&measured);
        let processes = measure_processes(context, self.now);
        let processes = &self.do_without("targets and containers", processes, &mut warnings)?;

        let mut check_ins = Vec::new();
        if lines.summaries.iter().flat_map(|summary| summary.stream_labels()).any(has_check_ins) {
            check_ins = read_check_ins(context, since * SECOND_NS, (self.now + 1) * SECOND_NS)?;
        }

        let SavedOpinions { marks, dismissals, .. } = &*self.opinions;
        let unmarked = HealthInput {
            summaries: &lines.summaries,
            matchers: &self.matchers,
            measured: &measured,
            processes,
            now: self.now,
        };
        let mut muted = MutedFailures::default();
        let summaries = &mute_errors(context, &lines.summaries, marks, self.now, &mut muted)?;
        let mut excused = if marks.is_empty() { MeasuredApplications::new() } else { measured.clone() };
        muted.excuse(&mut excused);
        let input =
            HealthInput { summaries, measured: if marks.is_empty() { &measured } else { &excused }, ..unmarked };

        let mut known = self.known.clone();
        let is_whole = since == self.now - HABIT_SECONDS;
        let late_failures = &if is_whole { known.list_late_failures(compared) } else { Vec::new() };
        known.note_late_reads(late_failures, self.now);

        let dismissals = dismissals.clone();
        let notes = HealthNotes { marks, unmarked: Some(&unmarked), dismissals, check_ins: &check_ins, late_failures };
        let mut verdicts = known.records.judge(&input, since, &notes);
        if lacks_sites {
            for site in verdicts.iter_mut().filter(|one| one.proxy.is_some() && one.health == ApplicationHealth::Silent)
            {
                *site = HealthVerdict { proxy: site.proxy.take(), ..HealthVerdict::unknown(&site.label, &site.name) };
                site.outage.lacks_data = true;
            }
        }
        context.hold(known.records.memory_bytes())?;

        known.earlier_lines = Some(lines.count_lines_before(known.records.settled_second()));
        known.settled_failures = Some(known.records.count_settled_failures(compared));
        known.marks.clone_from(marks);
        known.retention.clone_from(&context.limits.retention);
        known.sites = sites;
        if !self.is_present && is_whole {
            known.past_samples = Some(sample_totals);
        }
        Ok((TenantJudgment { verdicts, warnings, ..TenantJudgment::default() }, known))
    }

    /// Returns `None` if the records need older rows too.
    fn read_new_rows(&self, context: &QueryContext) -> Result<Option<JudgedInput>, QueryError> {
        let KnownRecords { records, earlier_lines, marks, retention, .. } = &self.known;
        let Some(earlier_lines) = *earlier_lines else { return Ok(None) };
        if *marks != self.opinions.marks || *retention != context.limits.retention {
            return Ok(None);
        }
        if let Some(totals) = self.known.past_samples {
            let measured = measure_history(context, self.now - HABIT_SECONDS, self.now);
            if !measured.is_ok_and(|measured| MeasuredTotals::of(&measured) == totals) {
                return Ok(None);
            }
        }

        let input = self.read_rows(context, records.input_start())?;
        let has_late_lines = input.lines.count_lines_before(records.settled_second()) > earlier_lines;
        Ok(if has_late_lines || records.has_late_samples(&input.measured) { None } else { Some(input) })
    }

    fn read_rows(&self, context: &QueryContext, since: i64) -> Result<JudgedInput, QueryError> {
        // Lines from ahead of the clock must not pass for late ones.
        let end = if self.is_present { self.now + PRESENT_SECONDS } else { self.now + 1 };
        let interval = SecondsInterval { start: since.max(self.now - 3600), end };
        let request =
            SummaryRequest { is_zoomed: false, ..SummaryRequest::new(&self.matchers, interval, interval.start, since) };
        let lines = context.summarize_and_count_lines(&request, self.now - HABIT_SECONDS)?;

        let mut warnings = Vec::new();
        let mut measured = self.do_without("metrics", measure_history(context, since, self.now), &mut warnings)?;
        let sample_totals = MeasuredTotals::of(&measured);
        let mut sites = self.known.sites.clone();
        let mut lacks_sites = false;
        if self.matchers.is_empty() {
            let proxies = list_proxies(&lines.summaries);
            let added = measure_sites(context, proxies, (since, self.now), &mut sites, &mut measured);
            lacks_sites = added.is_err();
            self.do_without("the sites of proxies", added, &mut warnings)?;

            let namesakes = list_namesakes(&lines.summaries, &self.known.records.list_split_applications().collect());
            let added = measure_namespaces(context, &namesakes, (since, self.now), &mut measured);
            self.do_without("the lines of single namespaces", added, &mut warnings)?;
        }
        Ok(JudgedInput { since, lines, measured, sample_totals, sites, lacks_sites, warnings })
    }

    /// After the error of an unreadable object, the query runs again with what is left of it.
    fn do_without<T: Default>(
        &self,
        what: &str,
        result: Result<T, QueryError>,
        warnings: &mut Vec<String>,
    ) -> Result<T, QueryError> {
        let error = match result {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        if self.rows != JudgedRows::Readable && (error.is_transient() || error.unreadable_object().is_some()) {
            return Err(error);
        }
        warnings.push(format!("health is judged without {what}: {error}"));
        Ok(T::default())
    }
}
