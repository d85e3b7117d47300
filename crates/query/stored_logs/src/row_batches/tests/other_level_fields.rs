//! Stored levels serve a query with other level fields wherever they are right, as after a change of the defaults.

use super::*;

const COUNT_BY_LEVEL: &str = r#"sum by (app, detected_level) (count_over_time({app=~".+"} [20s]))"#;
/// Each states a level in `app.rank` or `Rank`, where the encoder does not look, or almost does.
const RANKED_LINES: [&str; 9] = [
    r#"{"msg":"an error","app.rank":"$level","n":#}"#,
    r#"{"msg":"an error","at":{"Rank":"$level"},"n":#}"#,
    r#"{"msg":"an error","app\u002erank":"$level","n":#}"#,
    r#"{"msg":"an error","Ranks":"$level","n":#}"#,
    r#"n=# msg="an error" app.rank=$level"#,
    r#"n=# msg="an error Rank=$level in #""#,
    "$time an error in app.rank=$level #",
    "$time an error in app.rank#=$level",
    "Rank=$level",
];

fn with_fields(rows: &[TestRow], change: impl Fn(&mut Vec<String>)) -> StoredSource {
    let mut source = StoredSource::new(rows);
    let mut fields = source.level_fields.to_vec();
    change(&mut fields);
    source.level_fields = fields.into();
    source
}

fn add_ranks(fields: &mut Vec<String>) {
    fields.extend(["app.rank", "Rank"].map(String::from));
}

#[test]
fn levels_equal_those_of_plain_lines() {
    for seed in 0..12 {
        let mut dice = TestDice::new(seed, true);
        let mut rows = dice.rows(ROWS);
        let rarity = [3, 100][dice.below(2)];
        for (stream, _, line, metadata) in &mut rows {
            match dice.below(rarity) {
                0 => {
                    let format = RANKED_LINES[dice.below(RANKED_LINES.len())];
                    *line = dice.expand(format);
                }
                1 if seed % 4 == 1 => *metadata = metadata.with("app_rank", "trace"),
                1 if seed % 4 == 2 => *stream = r#"{app="d", Rank="fatal"}"#,
                _ => {}
            }
        }

        let stored = with_fields(&rows, |fields| match seed % 4 {
            3 => fields.retain(|name| name != "level"),
            _ => add_ranks(fields),
        });
        assert_eq!(ask(&stored, COUNT_BY_LEVEL).0, ask(&stored.to_plain(), COUNT_BY_LEVEL).0, "seed {seed}");
    }
}

#[test]
fn only_lines_with_a_changed_field_are_built() {
    for (format, _) in &PARSED_FORMATS[..2] {
        let mut rows = rows_of(format, &mut TestDice::new(0, false));
        let (_, counts) = ask(&with_fields(&rows, add_ranks), COUNT_BY_LEVEL);
        assert_eq!(counts.lines_built, 0, "{format}");

        rows[400].2 = "an error Rank=info".into();
        let (_, counts) = ask(&with_fields(&rows, add_ranks), COUNT_BY_LEVEL);
        assert_eq!(counts.lines_built, 1, "{format}");
    }
}
