//! Parses the log level: a level by any of its common names, or a filter in tracing's syntax.

/// The levels of tracing, with common synonyms.
const LEVELS: [(&str, &[&str]); 6] = [
    ("off", &["none", "0"]),
    ("error", &["err", "critical", "fatal", "1"]),
    ("warn", &["warning", "2"]),
    ("info", &["information", "informational", "notice", "3"]),
    ("debug", &["4"]),
    ("trace", &["verbose", "5"]),
];

const EXPECTED: &str = "use error, warn, info, debug, trace or off, or a level for a part: info,ouro_querier=debug";

/// Translates the text to tracing's syntax. Tracing itself would take an unknown level for a target name and drop all
/// other lines.
pub(crate) fn parse_filter(text: &str) -> Result<String, String> {
    if text.contains(['[', '{']) {
        return Ok(text.to_owned());
    }

    let parts: Vec<&str> = text.split(',').map(str::trim).filter(|part| !part.is_empty()).collect();
    let has_level = parts.iter().any(|part| parse_level(part).is_some());
    let read = parts.iter().map(|part| match part.split_once('=') {
        Some((target, name)) => {
            let level = parse_level(name).ok_or_else(|| format!("{name:?} is not a log level: {EXPECTED}"))?;
            Ok(format!("{}={level}", target.trim()))
        }
        None => match parse_level(part) {
            Some(level) => Ok(level.to_owned()),
            // A target without a level, beside a level for the others.
            None if has_level => Ok((*part).to_owned()),
            None => Err(format!("{part:?} is not a log level: {EXPECTED}")),
        },
    });
    let read: Vec<String> = read.collect::<Result<_, _>>()?;
    if read.is_empty() { Err(format!("it is empty: {EXPECTED}")) } else { Ok(read.join(",")) }
}

fn parse_level(name: &str) -> Option<&'static str> {
    let name = name.trim().to_ascii_lowercase();
    LEVELS.iter().find(|(level, others)| *level == name || others.contains(&name.as_str())).map(|(level, _)| *level)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_have_several_names() {
        for (text, want) in [
            ("warn", "warn"),
            ("WARN", "warn"),
            ("Warning", "warn"),
            ("err", "error"),
            ("information", "info"),
            ("none", "off"),
            (" info , ouro_querier = WARNING ", "info,ouro_querier=warn"),
            ("info,hyper", "info,hyper"),
            ("ouro[query{tenant=a}]=debug", "ouro[query{tenant=a}]=debug"),
        ] {
            assert_eq!(parse_filter(text).as_deref(), Ok(want), "{text}");
            assert!(tracing_subscriber::EnvFilter::try_new(want).is_ok(), "{want}");
        }
        for text in ["", ",", "loud", "inof", "hyper", "hyper=loud", "info,hyper=loud"] {
            let error = parse_filter(text).expect_err(text);
            assert!(error.contains("error, warn, info, debug, trace or off"), "{error}");
        }
    }
}
