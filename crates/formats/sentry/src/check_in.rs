//! Makes one line of a check-in, which tells that a run of a job has started or ended.
//!
//! SDKs send it as JSON, and shell scripts also as a query or a form. Only the monitor and the status are required. Any
//! other field that cannot be read gives a warning, because a failed run must count whatever comes with it.

use crate::error::{SentryError, check_size};
use crate::json::{JsonField, parse_object};
use crate::line::{ItemLine, MAX_NAME_BYTES, read_trace_id};
use model::ByteSize;
use model::quoting::quoted;
use schedule::check_in::{
    DEFAULT_ENVIRONMENT, ENVIRONMENT_LABEL, FAILURE_THRESHOLD, MARGIN_MINUTES, MAX_RUNTIME_MINUTES,
    MAX_STORED_SCHEDULE_BYTES, MAX_THRESHOLD, MONITOR_LABEL, RECOVERY_THRESHOLD, RUN_ID, RUN_STATUS, SCHEDULE, SOURCE,
    SOURCE_LABEL, STATUS_ERROR, STATUS_IN_PROGRESS, STATUS_OK, TIMEZONE,
};
use schedule::{JobSchedule, ScheduleError};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::time::Duration;
use url::form_urlencoded;

/// As in Sentry.
const MAX_CHECK_IN: ByteSize = ByteSize(100 << 10);
const FORM_FIELDS: &str = "status, environment, schedule, timezone, margin_minutes, max_runtime_minutes, \
    failure_issue_threshold, recovery_threshold, duration, run_id, release";

/// The line, and what it lacks of the check-in.
pub struct CheckInLine {
    pub line: ItemLine,
    pub warning: Option<String>,
}

#[derive(Default)]
struct CheckIn {
    monitor: String,
    environment: Option<String>,
    status: String,
    run_id: Option<String>,
    duration_seconds: Option<f64>,
    schedule: Option<String>,
    timezone: Option<String>,
    margin_minutes: Option<u32>,
    max_runtime_minutes: Option<u32>,
    failure_threshold: Option<u32>,
    recovery_threshold: Option<u32>,
    release: Option<String>,
    trace_id: Option<String>,
    /// Why fields are ignored.
    problems: BTreeSet<String>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct CheckInFields<'a> {
    check_in_id: JsonField<'a>,
    monitor_slug: JsonField<'a>,
    environment: JsonField<'a>,
    status: JsonField<'a>,
    duration: JsonField<'a>,
    monitor_config: JsonField<'a>,
    release: JsonField<'a>,
    contexts: JsonField<'a>,
}

/// `owner` is left out: it is the address of a person.
#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct ConfigFields<'a> {
    schedule: JsonField<'a>,
    timezone: JsonField<'a>,
    checkin_margin: JsonField<'a>,
    max_runtime: JsonField<'a>,
    failure_issue_threshold: JsonField<'a>,
    recovery_threshold: JsonField<'a>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct ScheduleFields<'a> {
    #[serde(rename = "type")]
    kind: JsonField<'a>,
    value: JsonField<'a>,
    unit: JsonField<'a>,
}

/// Reads the item of an envelope.
pub fn read_check_in(payload: &[u8]) -> Result<CheckInLine, SentryError> {
    let mut check_in = CheckIn::default();
    check_in.add_json(payload)?;
    check_in.into_line()
}

/// Reads the request of a script. Its body is empty, JSON or a form, and overrides the query.
pub fn read_request(monitor: &str, query: &str, body: &[u8]) -> Result<CheckInLine, SentryError> {
    let mut check_in = CheckIn::default();
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        // A query also has the key, and whatever a client adds to get past caches.
        check_in.set_field(&name, &value);
    }

    let is_json = body.trim_ascii_start().starts_with(b"{");
    if let Err(error) = if is_json { check_in.add_json(body) } else { check_in.add_form(body) } {
        if check_in.status.is_empty() {
            return Err(error);
        }
        check_in.problems.insert(error.to_string());
    }
    check_in.monitor = cut(monitor, MAX_NAME_BYTES);
    check_in.into_line()
}

/// Sentry's documents write some numbers as strings.
fn read_scalar(field: JsonField<'_>) -> Option<String> {
    field.text(MAX_STORED_SCHEDULE_BYTES).or_else(|| Some(field.parse::<f64>()?.to_string()))
}

/// Also reads the two forms of Sentry's older API: `"0 3 * * *"` and `[2, "hour"]`.
fn read_schedule(field: JsonField<'_>) -> Option<String> {
    let ScheduleFields { kind, mut value, mut unit } = field.object();
    if let Some(pair) = field.parse::<(JsonField<'_>, JsonField<'_>)>() {
        (value, unit) = pair;
    }
    match unit.text(MAX_NAME_BYTES) {
        Some(unit) if kind.parse::<&str>() != Some("crontab") => Some(format!("every {} {unit}", read_scalar(value)?)),
        _ => value.text(MAX_STORED_SCHEDULE_BYTES).or_else(|| field.text(MAX_STORED_SCHEDULE_BYTES)),
    }
}

fn convert_exit_code(status: &str) -> &str {
    match status.parse::<i32>() {
        Ok(0) => STATUS_OK,
        Ok(_) => STATUS_ERROR,
        Err(_) => status,
    }
}

/// Returns one line without spaces around it.
fn cut(text: &str, max_bytes: usize) -> String {
    text[..text.floor_char_boundary(max_bytes)].replace(char::is_control, " ").trim().to_owned()
}

impl CheckIn {
    fn add_json(&mut self, payload: &[u8]) -> Result<(), SentryError> {
        check_size("the check-in", payload, MAX_CHECK_IN)?;
        let json = String::from_utf8_lossy(payload);
        let fields: CheckInFields<'_> = parse_object("the check-in", &json)?;
        let config: ConfigFields<'_> = fields.monitor_config.object();

        self.monitor = cut(&read_scalar(fields.monitor_slug).unwrap_or_default(), MAX_NAME_BYTES);
        self.trace_id = read_trace_id(fields.contexts);
        if let Some(id) = fields.check_in_id.id() {
            self.run_id = Some(id);
        }
        if let Some(status) = fields.status.parse() {
            self.status = status;
        }

        for (name, field) in [
            ("environment", fields.environment),
            ("release", fields.release),
            ("duration", fields.duration),
            ("timezone", config.timezone),
            ("checkin_margin", config.checkin_margin),
            ("max_runtime", config.max_runtime),
            (FAILURE_THRESHOLD, config.failure_issue_threshold),
            (RECOVERY_THRESHOLD, config.recovery_threshold),
        ] {
            if let Some(value) = read_scalar(field) {
                self.set_field(name, &value);
            } else if field.is_present() && field.parse::<&str>().is_none() {
                self.problems.insert(format!("{name} is neither a text nor a number"));
            }
        }

        if let Some(schedule) = read_schedule(config.schedule) {
            self.schedule = Some(schedule);
        } else if config.schedule.is_present() {
            self.problems.insert("its schedule needs a crontab expression as the value, or a number and a unit".into());
        } else if fields.monitor_config.is_present() && !fields.monitor_config.is_object() {
            self.problems.insert("monitor_config is no object".into());
        }
        Ok(())
    }

    fn add_form(&mut self, form: &[u8]) -> Result<(), SentryError> {
        check_size("the check-in", form, MAX_CHECK_IN)?;
        for (name, value) in form_urlencoded::parse(form.trim_ascii()) {
            if !self.set_field(&name, &value) {
                self.problems.insert(format!("it has an unknown field; the form can have {FORM_FIELDS}"));
            }
        }
        Ok(())
    }

    /// Takes Sentry's names and those of the form. Returns whether the field is known.
    fn set_field(&mut self, name: &str, value: &str) -> bool {
        let text = Some(cut(value, MAX_NAME_BYTES)).filter(|text| !text.is_empty());
        let value = value.trim();
        match name {
            "status" => self.status = convert_exit_code(value).to_owned(),
            "environment" => self.environment = text,
            "release" => self.release = text,
            "run_id" => self.run_id = text,
            // The same UUID can come as JSON at the start, and in a query at the end.
            "check_in_id" => self.run_id = text.map(|id| id.replace('-', "").to_ascii_lowercase()),
            "duration" => self.duration_seconds = self.parse_number(name, value),
            "schedule" => self.schedule = Some(value[..value.floor_char_boundary(MAX_STORED_SCHEDULE_BYTES)].into()),
            "timezone" => self.timezone = text,
            "margin_minutes" | "checkin_margin" => self.margin_minutes = self.parse_count(name, value, u32::MAX),
            "max_runtime_minutes" | "max_runtime" => self.max_runtime_minutes = self.parse_count(name, value, u32::MAX),
            FAILURE_THRESHOLD => self.failure_threshold = self.parse_count(name, value, MAX_THRESHOLD),
            RECOVERY_THRESHOLD => self.recovery_threshold = self.parse_count(name, value, MAX_THRESHOLD),
            _ => return false,
        }
        true
    }

    fn parse_number(&mut self, name: &str, value: &str) -> Option<f64> {
        let number = value.parse().ok();
        if number.is_none() && !value.is_empty() {
            self.problems.insert(format!("{name} must be a number without a unit"));
        }
        number
    }

    fn parse_count(&mut self, name: &str, value: &str, max: u32) -> Option<u32> {
        let number = self.parse_number(name, value)?;
        if !(0.0..=f64::from(max)).contains(&number) {
            self.problems.insert(format!("{name} must be between 0 and {max}"));
            return None;
        }
        Some(number.ceil() as u32)
    }

    fn into_line(mut self) -> Result<CheckInLine, SentryError> {
        if self.monitor.is_empty() {
            return Err(SentryError::InvalidCheckIn("it lacks the name of its monitor"));
        }
        // Sentry sets these itself, but accepts them from a sender too.
        if matches!(self.status.as_str(), "missed" | "timeout") {
            self.status = STATUS_ERROR.to_owned();
        }
        let text = self.format_text()?;
        self.check_schedule();

        let problems = Vec::from_iter(self.problems).join("; ");
        let mut warning = None;
        if !problems.is_empty() {
            warning = Some(format!("monitor {}: the run counts, but a part is ignored: {problems}", self.monitor));
        }

        let format_count = |count: Option<u32>| count.map(|count| count.to_string());
        let metadata = vec![
            (FAILURE_THRESHOLD, format_count(self.failure_threshold)),
            ("ignored", Some(problems)),
            (MARGIN_MINUTES, format_count(self.margin_minutes)),
            (MAX_RUNTIME_MINUTES, format_count(self.max_runtime_minutes)),
            (RECOVERY_THRESHOLD, format_count(self.recovery_threshold)),
            ("release", self.release),
            (RUN_ID, self.run_id),
            (RUN_STATUS, Some(self.status)),
            (SCHEDULE, self.schedule),
            (TIMEZONE, self.timezone),
            ("trace_id", self.trace_id),
        ];
        let labels = vec![
            (ENVIRONMENT_LABEL, self.environment.unwrap_or_else(|| DEFAULT_ENVIRONMENT.to_owned())),
            (MONITOR_LABEL, self.monitor),
            (SOURCE_LABEL, SOURCE.to_owned()),
        ];
        Ok(CheckInLine { line: ItemLine { labels, time_ns: None, text, metadata }, warning })
    }

    /// A schedule that cannot be read is stored all the same. It ends the earlier one, whose runs are no longer due.
    fn check_schedule(&mut self) {
        let Some(schedule) = &self.schedule else {
            if self.timezone.is_some() || self.margin_minutes.is_some() {
                self.problems.insert("a time zone or margin needs a schedule".into());
                (self.timezone, self.margin_minutes) = (None, None);
            }
            return;
        };
        let Err(error) = JobSchedule::parse(schedule, self.timezone.as_deref()) else { return };

        // The zone moves an interval by an hour at most.
        let is_interval = JobSchedule::parse(schedule, None).is_ok_and(|schedule| !schedule.is_crontab());
        if is_interval && matches!(error, ScheduleError::UnknownZone(_)) {
            self.timezone = None;
            self.problems.insert(error.to_string());
        } else {
            self.problems.insert(format!("missed runs go unnoticed: {error}"));
        }
    }

    fn format_text(&self) -> Result<String, SentryError> {
        let (start, seconds) = match self.status.as_str() {
            STATUS_IN_PROGRESS => (r#"level=info msg="run started""#, None),
            STATUS_OK => (r#"level=info msg="run finished""#, self.duration_seconds),
            STATUS_ERROR => (r#"level=error msg="run failed""#, self.duration_seconds),
            _ => {
                return Err(SentryError::InvalidCheckIn(
                    "its status must be in_progress, ok or error; a script can also send its exit code",
                ));
            }
        };
        let needs_quotes = self.monitor.contains([' ', '"', '=', '\\']);
        let monitor = if needs_quotes { quoted(&self.monitor) } else { self.monitor.clone() };

        // A clock that was set back gives a negative duration.
        Ok(match seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()) {
            Some(duration) => {
                let seconds = (duration.as_secs_f64() * 1000.0).round() / 1000.0;
                format!("{start} monitor={monitor} duration={seconds}s")
            }
            None => format!("{start} monitor={monitor}"),
        })
    }
}
