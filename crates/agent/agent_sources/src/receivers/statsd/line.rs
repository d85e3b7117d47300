//! Parses a line: `name:value[:value…]|type[|@rate][|#tag:value,…][|T<seconds>]`.

/// Keeps the weight of a value finite.
const MIN_SAMPLE_RATE: f64 = 1e-9;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StatsdKind {
    Counter,
    Gauge,
    /// A gauge whose values have their own times.
    TimedGauge,
    Set,
    /// `ms`. The only kind with a unit.
    Timer,
    /// `h` and `d`.
    Histogram,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Measurement<'l> {
    /// `weight` is the number of events that the value stands for.
    Number {
        value: f64,
        weight: f64,
        has_sign: bool,
    },
    Member(&'l str),
}

#[derive(Debug, Clone, PartialEq)]
pub struct StatsdLine<'l> {
    /// SignalFx's tags can be in the middle of the name.
    pub name: [&'l str; 2],
    pub tags: Vec<(&'l str, &'l str)>,
    pub kind: StatsdKind,
    pub measurements: Vec<Measurement<'l>>,
    /// Unix milliseconds.
    pub time: Option<i64>,
}

/// Why a line is not stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LineError {
    #[error("expected name:value|type")]
    Syntax,
    #[error("the type is not one of c, g, s, ms, h and d")]
    UnknownType,
    #[error("a value is not a finite number")]
    Value,
    #[error("the sample rate must be above 0 and at most 1")]
    SampleRate,
    #[error("the timestamp is not in Unix seconds")]
    Timestamp,
    #[error("a counter cannot fall; send a gauge")]
    NegativeCounter,
    #[error("events are not stored; write a log line")]
    Event,
    #[error("the series already has another type")]
    TypeConflict,
    #[error("it has more than {limit} {what}")]
    TooLarge { what: &'static str, limit: usize },
    #[error("the tenant has {limit} series on this agent, which is the limit (statsd.max_series)")]
    SeriesLimit { limit: usize },
    #[error("the tenant's sets and timestamped gauges have {limit} values in this interval, which is the limit")]
    ValueLimit { limit: usize },
}

impl LineError {
    pub fn loss_reason(self) -> &'static str {
        match self {
            LineError::Event => "statsd_event",
            LineError::SeriesLimit { .. } | LineError::ValueLimit { .. } => "statsd_limit",
            _ => "statsd_invalid",
        }
    }
}

pub fn parse_line(text: &str) -> Result<StatsdLine<'_>, LineError> {
    if text.starts_with("_e{") {
        return Err(LineError::Event);
    }
    if let Some(check) = text.strip_prefix("_sc|") {
        return parse_service_check(check);
    }
    let (name, rest) = text.split_once(':').ok_or(LineError::Syntax)?;
    let mut line = StatsdLine::with_name(name)?;
    // Etsy's form repeats all but the name, as in `1|c|@0.5:2|c`.
    let mut fields = rest.split('|').skip(1).take(2).enumerate();
    let is_repeated = fields.any(|(at, field)| (at == 0 || field.starts_with('@')) && field.contains(':'));
    for part in rest.splitn(if is_repeated { usize::MAX } else { 1 }, ':') {
        line.add_values(part)?;
    }
    Ok(line)
}

/// Reads `name|status|…` as a gauge.
fn parse_service_check(text: &str) -> Result<StatsdLine<'_>, LineError> {
    // The message comes last, and may contain anything.
    let mut fields = text.split("|m:").next().unwrap_or(text).split('|');
    let mut line = StatsdLine::with_name(fields.next().unwrap_or(""))?;
    line.measurements.push(parse_number(fields.next().ok_or(LineError::Syntax)?, 1.0)?);
    fields.filter_map(|field| field.strip_prefix('#')).for_each(|tags| line.add_tags(tags, ',', ':'));
    Ok(line)
}

impl<'l> StatsdLine<'l> {
    /// Takes the tags of InfluxDB, Librato, Graphite and SignalFx out of the name.
    fn with_name(text: &'l str) -> Result<StatsdLine<'l>, LineError> {
        let (name, tags, separator) = match text.find([',', '#', ';', '[']).map(|at| text.split_at(at)) {
            None => ([text, ""], "", ','),
            Some((start, rest)) if rest.starts_with('[') => {
                let (tags, end) = rest[1..].split_once(']').ok_or(LineError::Syntax)?;
                ([start, end], tags, ',')
            }
            Some((name, rest)) => ([name, ""], &rest[1..], if rest.starts_with(';') { ';' } else { ',' }),
        };
        let mut line =
            StatsdLine { name, tags: Vec::new(), kind: StatsdKind::Gauge, measurements: Vec::new(), time: None };
        line.add_tags(tags, separator, '=');
        if name == ["", ""] { Err(LineError::Syntax) } else { Ok(line) }
    }

    /// A tag without a value cannot be a label.
    fn add_tags(&mut self, tags: &'l str, separator: char, assignment: char) {
        let pairs = tags.split(separator).filter_map(|tag| tag.split_once(assignment));
        self.tags.extend(pairs.filter(|(name, value)| !name.is_empty() && !value.is_empty()));
    }

    fn add_values(&mut self, text: &'l str) -> Result<(), LineError> {
        let mut fields = text.split('|');
        let values = fields.next().unwrap_or("");
        let code = fields.next().ok_or(LineError::Syntax)?;
        let weight = self.read_options(fields)?;
        let kind = parse_kind(code, self.time.is_some())?;
        if std::mem::replace(&mut self.kind, kind) != kind && !self.measurements.is_empty() {
            return Err(LineError::TypeConflict);
        }
        if kind == StatsdKind::Set {
            self.measurements.push(Measurement::Member(values));
            return Ok(());
        }
        for value in values.split(':') {
            match parse_number(value, weight)? {
                Measurement::Number { value: ..0.0, .. } if kind == StatsdKind::Counter => {
                    return Err(LineError::NegativeCounter);
                }
                number => self.measurements.push(number),
            }
        }
        Ok(())
    }

    /// Returns the weight. Skips all other fields, such as the container id `c:`: any sender can write any id.
    fn read_options(&mut self, fields: impl Iterator<Item = &'l str>) -> Result<f64, LineError> {
        let mut weight = 1.0;
        for field in fields {
            match field.split_at_checked(1) {
                Some(("#", tags)) => self.add_tags(tags, ',', ':'),
                Some(("@", rate)) => {
                    let rate = rate.parse::<f64>().ok().filter(|rate| (MIN_SAMPLE_RATE..=1.0).contains(rate));
                    weight = 1.0 / rate.ok_or(LineError::SampleRate)?;
                }
                Some(("T", seconds)) => {
                    self.time = Some(1000 * i64::from(seconds.parse::<u32>().map_err(|_| LineError::Timestamp)?));
                }
                _ => {}
            }
        }
        Ok(weight)
    }
}

fn parse_kind(code: &str, has_time: bool) -> Result<StatsdKind, LineError> {
    match code {
        "c" => Ok(StatsdKind::Counter),
        "g" if has_time => Ok(StatsdKind::TimedGauge),
        "g" => Ok(StatsdKind::Gauge),
        "s" => Ok(StatsdKind::Set),
        "ms" => Ok(StatsdKind::Timer),
        "h" | "d" => Ok(StatsdKind::Histogram),
        _ => Err(LineError::UnknownType),
    }
}

fn parse_number(text: &str, weight: f64) -> Result<Measurement<'static>, LineError> {
    let value = text.parse::<f64>().ok().filter(|value| (value * weight).is_finite()).ok_or(LineError::Value)?;
    Ok(Measurement::Number { value, weight, has_sign: text.starts_with(['+', '-']) })
}
