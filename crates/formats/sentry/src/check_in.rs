//! Makes one line of a check-in, which tells that a run of a job has started or ended.
//!
//! SDKs send it as JSON, and shell scripts as a form.

use crate::error::{SentryError, check_size};
use crate::json::{JsonField, parse_object};
use crate::line::{ItemLine, MAX_NAME_BYTES, read_trace_id};
use model::ByteSize;
use model::quoting::quoted;
use schedule::JobSchedule;
use schedule::check_in::{
    MARGIN_MINUTES, MAX_RUNTIME_MINUTES, MONITOR_LABEL, RUN_ID, RUN_STATUS, SCHEDULE, SOURCE, SOURCE_LABEL,
    STATUS_ERROR, STATUS_IN_PROGRESS, STATUS_OK, TIMEZONE,
};
use serde::Deserialize;
use std::str::FromStr;
use std::time::Duration;
use url::form_urlencoded;

/// As in Sentry.
const MAX_CHECK_IN: ByteSize = ByteSize(100 << 10);
const FORM_FIELDS: &str = "status, schedule, timezone, margin_minutes, max_runtime_minutes, duration, run_id, release";

#[derive(Default)]
struct CheckIn {
    monitor: String,
    status: String,
    run_id: Option<String>,
    duration_seconds: Option<f64>,
    schedule: Option<String>,
    timezone: Option<String>,
    margin_minutes: Option<u32>,
    max_runtime_minutes: Option<u32>,
    release: Option<String>,
    trace_id: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct CheckInFields<'a> {
    check_in_id: JsonField<'a>,
    monitor_slug: JsonField<'a>,
    status: JsonField<'a>,
    duration: JsonField<'a>,
    monitor_config: JsonField<'a>,
    release: JsonField<'a>,
    contexts: JsonField<'a>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct ConfigFields<'a> {
    schedule: JsonField<'a>,
    timezone: JsonField<'a>,
    checkin_margin: JsonField<'a>,
    max_runtime: JsonField<'a>,
}

#[derive(Deserialize, Default)]
#[serde(default, bound(deserialize = "'de: 'a"))]
struct ScheduleFields<'a> {
    value: JsonField<'a>,
    unit: JsonField<'a>,
}

/// Reads the item of an envelope.
pub fn read_check_in(payload: &[u8]) -> Result<ItemLine, SentryError> {
    check_size("the check-in", payload, MAX_CHECK_IN)?;
    let json = String::from_utf8_lossy(payload);
    let fields: CheckInFields<'_> = parse_object("the check-in", &json)?;
    let config: ConfigFields<'_> = fields.monitor_config.object();

    let check_in = CheckIn {
        monitor: fields.monitor_slug.parse().unwrap_or_default(),
        status: fields.status.parse().unwrap_or_default(),
        run_id: fields.check_in_id.id(),
        duration_seconds: fields.duration.parse(),
        schedule: read_schedule(config.schedule)?,
        timezone: config.timezone.single_line(MAX_NAME_BYTES),
        margin_minutes: read_minutes(config.checkin_margin),
        max_runtime_minutes: read_minutes(config.max_runtime),
        release: fields.release.single_line(MAX_NAME_BYTES),
        trace_id: read_trace_id(fields.contexts),
    };
    check_in.into_line()
}

fn read_schedule(field: JsonField<'_>) -> Result<Option<String>, SentryError> {
    if !field.is_present() {
        return Ok(None);
    }
    let ScheduleFields { value, unit } = field.object();
    if let Some(crontab) = value.parse::<String>() {
        return Ok(Some(crontab));
    }
    match (value.parse::<f64>(), unit.parse::<&str>()) {
        (Some(count), Some(unit)) => Ok(Some(format!("every {count} {unit}"))),
        _ => Err(invalid("its schedule needs a crontab expression as the value, or a number and a unit")),
    }
}

fn read_minutes(field: JsonField<'_>) -> Option<u32> {
    field.parse::<f64>().map(|minutes| minutes.ceil() as u32)
}

/// Reads the form of a shell script. Its status can also be an exit code.
pub fn read_form(monitor: &str, form: &[u8]) -> Result<ItemLine, SentryError> {
    check_size("the check-in", form, MAX_CHECK_IN)?;
    let mut check_in = CheckIn { monitor: monitor.to_owned(), ..CheckIn::default() };
    for (name, value) in form_urlencoded::parse(form) {
        let value = value.trim();
        let short_text = Some(value[..value.floor_char_boundary(MAX_NAME_BYTES)].to_owned());
        match &*name {
            "status" => check_in.status = convert_exit_code(value).to_owned(),
            "schedule" => check_in.schedule = Some(value.to_owned()),
            "timezone" => check_in.timezone = short_text,
            "margin_minutes" => check_in.margin_minutes = Some(parse_number(&name, value)?),
            "max_runtime_minutes" => check_in.max_runtime_minutes = Some(parse_number(&name, value)?),
            "duration" => check_in.duration_seconds = Some(parse_number(&name, value)?),
            "run_id" => check_in.run_id = short_text,
            "release" => check_in.release = short_text,
            _ => return Err(invalid(format!("it has an unknown field; the form can have {FORM_FIELDS}"))),
        }
    }
    check_in.into_line()
}

fn convert_exit_code(status: &str) -> &str {
    match status.parse::<i32>() {
        Ok(0) => STATUS_OK,
        Ok(_) => STATUS_ERROR,
        Err(_) => status,
    }
}

fn parse_number<T: FromStr>(name: &str, value: &str) -> Result<T, SentryError> {
    value.parse().map_err(|_| invalid(format!("{name} must be a number without a unit")))
}

fn invalid(why: impl Into<String>) -> SentryError {
    SentryError::InvalidCheckIn(why.into())
}

impl CheckIn {
    fn into_line(self) -> Result<ItemLine, SentryError> {
        self.check_monitor()?;
        self.check_schedule()?;
        let text = self.format_text()?;
        let metadata = vec![
            (MARGIN_MINUTES, self.margin_minutes.map(|minutes| minutes.to_string())),
            (MAX_RUNTIME_MINUTES, self.max_runtime_minutes.map(|minutes| minutes.to_string())),
            ("release", self.release),
            (RUN_ID, self.run_id),
            (RUN_STATUS, Some(self.status)),
            (SCHEDULE, self.schedule),
            (TIMEZONE, self.timezone),
            ("trace_id", self.trace_id),
        ];
        let labels = vec![(MONITOR_LABEL, self.monitor), (SOURCE_LABEL, SOURCE.to_owned())];
        Ok(ItemLine { labels, time_ns: None, text, metadata })
    }

    fn check_monitor(&self) -> Result<(), SentryError> {
        let name = &self.monitor;
        if name.trim().is_empty() || name.len() > MAX_NAME_BYTES || name.contains(char::is_control) {
            let why =
                format!("the name of its monitor must have 1 to {MAX_NAME_BYTES} bytes, and no control characters");
            return Err(invalid(why));
        }
        Ok(())
    }

    fn check_schedule(&self) -> Result<(), SentryError> {
        let Some(schedule) = &self.schedule else {
            let has_details = self.timezone.is_some() || self.margin_minutes.or(self.max_runtime_minutes).is_some();
            return if has_details { Err(invalid("a time zone, margin or runtime needs a schedule")) } else { Ok(()) };
        };
        if schedule.len() > MAX_NAME_BYTES {
            return Err(invalid(format!("its schedule has more than {MAX_NAME_BYTES} bytes")));
        }
        match JobSchedule::parse(schedule, self.timezone.as_deref()) {
            Ok(_) => Ok(()),
            Err(error) => Err(invalid(format!("monitor {}: {error}", self.monitor))),
        }
    }

    fn format_text(&self) -> Result<String, SentryError> {
        let start = match self.status.as_str() {
            STATUS_IN_PROGRESS => r#"level=info msg="run started""#,
            STATUS_OK => r#"level=info msg="run finished""#,
            STATUS_ERROR => r#"level=error msg="run failed""#,
            _ => {
                return Err(invalid(
                    "its status must be in_progress, ok or error; a script can also send its exit code",
                ));
            }
        };
        let needs_quotes = self.monitor.contains([' ', '"', '=', '\\']);
        let monitor = if needs_quotes { quoted(&self.monitor) } else { self.monitor.clone() };

        // A clock that was set back gives a negative duration.
        Ok(match self.duration_seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()) {
            Some(duration) => {
                let seconds = (duration.as_secs_f64() * 1000.0).round() / 1000.0;
                format!("{start} monitor={monitor} duration={seconds}s")
            }
            None => format!("{start} monitor={monitor}"),
        })
    }
}
