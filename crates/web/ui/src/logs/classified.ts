// The fields that the stage `| classify` adds. The page asks for them itself, so that a query need not.

export const LEVEL_FIELD = "line_level";
export const PATTERN_FIELD = "line_pattern";

const CLASSIFIED_NAME =
  /^(?:line_(?:level|kind|pattern|frame)|request_(?:method|route|path|status|seconds|client|bytes|referrer|agent))$/;

/** The stage always sets these, so that a field of the same name in the line does not count. */
export const isInEveryLine = (name: string) => [LEVEL_FIELD, PATTERN_FIELD, "line_kind"].includes(name);

export const isClassifiedField = (name: string) => CLASSIFIED_NAME.test(name);
