//! Lists the tokens of a text with their positions, and checks the limits that must hold before the parser starts.

use super::error::{YamlError, YamlPosition, YamlProblem};
use super::limits::{MAX_DEPTH, MAX_DIRECTIVE_BYTES, YamlLimits};
use super::tokens::TokenScanner;
use unsafe_libyaml::yaml_token_type_t::{self as TokenKind, *};

pub struct YamlToken<'t> {
    pub kind: TokenKind,
    pub text: &'t str,
    pub position: YamlPosition,
}

pub struct ScannedText<'t> {
    /// Up to the first mistake of syntax, which the parser reports.
    pub tokens: Vec<YamlToken<'t>>,
    /// Has an empty text in the place of each alias. `serde_yaml_ng` would expand aliases without a limit on their
    /// size, and gives them a wrong value if an anchor is defined twice.
    pub without_aliases: String,
}

pub fn scan<'t>(text: &'t str, limits: &YamlLimits) -> Result<ScannedText<'t>, YamlError> {
    let mut scanned = ScannedText { tokens: Vec::new(), without_aliases: text.to_owned() };
    let mut counts = TokenCounts::default();
    let mut position = YamlPosition::default();
    let mut offset = 0;
    for (kind, range) in TokenScanner::new(text) {
        position = position.after(text.get(offset..range.start).unwrap_or_default());
        offset = offset.max(range.start);

        let token = YamlToken { kind, text: text.get(range.clone()).unwrap_or_default(), position };
        if let Some(problem) = counts.add(&token, limits) {
            return Err(YamlError::from(problem).at(position));
        }
        if kind == YAML_ALIAS_TOKEN
            && let Some(padding) = token.text.len().checked_sub(2)
        {
            scanned.without_aliases.replace_range(range, &format!("\"\"{}", " ".repeat(padding)));
        }
        scanned.tokens.push(token);
    }
    Ok(scanned)
}

#[derive(Default)]
struct TokenCounts {
    tokens: usize,
    flow_depth: usize,
    block_depth: usize,
    directive_bytes: usize,
    text_bytes: usize,
}

impl TokenCounts {
    /// Returns the limit that the token exceeds.
    fn add(&mut self, token: &YamlToken<'_>, limits: &YamlLimits) -> Option<YamlProblem> {
        self.tokens += 1;
        match token.kind {
            YAML_FLOW_SEQUENCE_START_TOKEN | YAML_FLOW_MAPPING_START_TOKEN => self.flow_depth += 1,
            YAML_FLOW_SEQUENCE_END_TOKEN | YAML_FLOW_MAPPING_END_TOKEN => {
                self.flow_depth = self.flow_depth.saturating_sub(1)
            }
            YAML_BLOCK_SEQUENCE_START_TOKEN | YAML_BLOCK_MAPPING_START_TOKEN => self.block_depth += 1,
            YAML_BLOCK_END_TOKEN => self.block_depth = self.block_depth.saturating_sub(1),
            YAML_TAG_DIRECTIVE_TOKEN => self.directive_bytes += token.text.len(),
            YAML_SCALAR_TOKEN => self.text_bytes += token.text.len(),
            _ => {}
        }

        if self.flow_depth + self.block_depth > MAX_DEPTH {
            Some(YamlProblem::TooDeep)
        } else if self.directive_bytes > MAX_DIRECTIVE_BYTES {
            Some(YamlProblem::LongDirectives)
        } else if self.text_bytes > limits.max_text_bytes {
            Some(YamlProblem::TooMuchText(limits.max_text_bytes))
        } else {
            (self.tokens > limits.max_tokens).then_some(YamlProblem::TooManyTokens(limits.max_tokens))
        }
    }
}
