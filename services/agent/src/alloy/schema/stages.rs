//! The stages of `loki.process`.

use super::BlockSchema;
use super::KeyTreatment::*;

/// Alloy's name, the agent's name, and the keys.
pub const STAGES: &[(&str, &str, BlockSchema)] = &[
    (
        "stage.cri",
        "cri",
        &[("max_partial_lines max_partial_line_size", Tuning), ("max_partial_line_size_truncate", OnlyOff)],
    ),
    ("stage.decolorize", "decolorize", &[]),
    ("stage.docker", "docker", &[]),
    ("stage.drop", "drop", DROP_STAGE),
    ("stage.json", "json", &[("expressions regex source drop_malformed", Same)]),
    ("stage.label_drop", "labeldrop", &[("values", Whole)]),
    ("stage.label_keep", "labelallow", &[("values", Whole)]),
    ("stage.labels", "labels", &[("values source_type", Same)]),
    ("stage.limit", "limit", &[("rate burst drop by_label_name max_distinct_labels", Same)]),
    ("stage.logfmt", "logfmt", &[("mapping regex source", Same)]),
    ("stage.luhn", "luhn", &[("source replacement min_length delimiters skip_regex", Same)]),
    ("stage.match", "match", &[("selector action pipeline_name drop_counter_reason", Same), ("", Stages)]),
    ("stage.multiline", "multiline", &[("firstline max_lines max_wait_time trim_newlines", Same)]),
    ("stage.output", "output", &[("source", Same)]),
    ("stage.pack", "pack", &[("labels ingest_timestamp", Same)]),
    ("stage.pattern", "pattern", &[("pattern source labels_from_groups", Same)]),
    ("stage.regex", "regex", &[("expression source labels_from_groups", Same)]),
    ("stage.replace", "replace", &[("expression replace source", Same)]),
    ("stage.sampling", "sampling", &[("rate drop_counter_reason", Same)]),
    ("stage.static_labels", "static_labels", &[("values", Whole)]),
    ("stage.structured_metadata", "structured_metadata", &[("values regex", Same)]),
    ("stage.structured_metadata_drop", "structured_metadata_drop", &[("values", Whole)]),
    ("stage.template", "template", &[("source template", Same)]),
    ("stage.tenant", "tenant", &[("label source value", Same)]),
    (
        "stage.timestamp",
        "timestamp",
        &[("source format fallback_formats location action_on_failure action_on_duplicate_timestamp", NonEmpty)],
    ),
    ("stage.truncate", "truncate", &[("rule", Items("rules", TRUNCATE_RULE))]),
];

const DROP_STAGE: BlockSchema = &[
    ("expression value separator older_than drop_counter_reason", NonEmpty),
    ("source", CommaList),
    ("longer_than", BinarySize),
];

const TRUNCATE_RULE: BlockSchema = &[("source_type sources suffix", Same), ("limit", BinarySize)];
