//! Parses and runs the templates of stages. They have LogQL's functions and limits, and functions of their own.

use super::alloy_calls;
use super::functions::{self, STAGE_FUNCTIONS};
use crate::dialect::StageDialect;
use go_template::{
    FunctionSignature, GoTemplate, MAX_TEXT_BYTES, Strictness, TemplateDialect, TemplateSyntax, TemplateValue,
    ValueError,
};
use logql::{LineDialect, TemplateScope};
use model::RegexBudget;
use std::cell::Cell;
use std::sync::LazyLock;

/// Alloy has Go's own comparisons and `index`.
static SHARED_FUNCTIONS: LazyLock<Vec<FunctionSignature>> = LazyLock::new(|| {
    let mut functions = LineDialect::FUNCTIONS.to_vec();
    functions.retain(|(name, ..)| !matches!(*name, "eq" | "ne" | "index"));
    functions
});
static ALLOY_FUNCTIONS: LazyLock<[&[FunctionSignature]; 2]> = LazyLock::new(|| [&SHARED_FUNCTIONS, STAGE_FUNCTIONS]);
static AGENT_FUNCTIONS: [&[FunctionSignature]; 2] = [LineDialect::FUNCTIONS, STAGE_FUNCTIONS];

#[derive(Debug)]
pub(crate) struct StageTemplate {
    parsed: GoTemplate,
    dialect: StageDialect,
}

struct StageTemplateRun<'a> {
    logql: LineDialect<'a>,
    field: &'a dyn Fn(&str) -> Option<&'a str>,
    dialect: StageDialect,
    regexes: Option<RegexBudget>,
    has_missing_field: Cell<bool>,
}

impl StageTemplate {
    pub(crate) fn parse(text: &str, dialect: StageDialect) -> Result<StageTemplate, String> {
        let (functions, strictness) = match dialect {
            StageDialect::Agent | StageDialect::Promtail => (&AGENT_FUNCTIONS, Strictness::Lenient),
            StageDialect::Alloy => (&*ALLOY_FUNCTIONS, Strictness::Strict),
        };
        match GoTemplate::parse(text, TemplateSyntax { functions, variables: &[], strictness }) {
            Ok(parsed) => Ok(StageTemplate { parsed, dialect }),
            Err(error) => {
                Err(format!("template: stage:{}: {}", error.position.line, error.go_reason.unwrap_or(&error.reason)))
            }
        }
    }

    pub fn reads_only(&self, field: &str) -> bool {
        self.parsed.required_fields().is_some_and(|names| names.iter().all(|name| name == field))
    }

    /// Returns `None` if the template fails.
    pub fn run<'a>(&'a self, scope: TemplateScope<'a>) -> Option<String> {
        let field = scope.label;
        let mut run = StageTemplateRun {
            logql: LineDialect::new(scope),
            field,
            dialect: self.dialect,
            regexes: None,
            has_missing_field: Cell::new(false),
        };
        self.parsed.execute(&mut run, Vec::new()).ok()
    }
}

impl<'a> TemplateDialect<'a> for StageTemplateRun<'a> {
    const BYTES_PER_STEP: usize = LineDialect::BYTES_PER_STEP;
    const STEPS_PER_OPERAND: usize = LineDialect::STEPS_PER_OPERAND;
    const MAX_NESTING: usize = LineDialect::MAX_NESTING;
    const MAX_CALL_DEPTH: usize = LineDialect::MAX_CALL_DEPTH;

    #[inline]
    fn count_steps(&mut self, steps: usize) -> Result<(), ValueError> {
        self.logql.count_steps(steps)
    }

    fn data(&self) -> TemplateValue<'a> {
        let data = self.logql.data();
        if self.dialect.is_alloy()
            && let TemplateValue::Labels(fields) = &data
        {
            return functions::map_of_fields(fields);
        }
        data
    }

    fn data_field(&self, name: &str) -> Option<TemplateValue<'a>> {
        Some(match (self.field)(name) {
            None if self.dialect.is_alloy() => TemplateValue::Nil,
            None => {
                self.has_missing_field.set(true);
                TemplateValue::text("")
            }
            Some(value) => TemplateValue::Text(value.into()),
        })
    }

    fn call_function(&mut self, name: &str, args: &[TemplateValue<'a>]) -> Result<TemplateValue<'a>, ValueError> {
        // Otherwise all lines without the value would get the hash of the salt.
        if self.has_missing_field.get() && matches!(name, "Hash" | "Sha2Hash") && !args[1].is_true() {
            return Err("the value is missing".into());
        }

        let args = if self.dialect.is_alloy() { &*alloy_calls::convert_numbers(name, args) } else { args };
        let mut result = None;
        if self.dialect.is_alloy() || self.dialect == StageDialect::Promtail && name == "duration" {
            alloy_calls::check_arguments(name, args)?;
            result = alloy_calls::call_function(name, args)?;
        }
        if result.is_none() {
            result = functions::call_function(name, args, &mut self.regexes)?;
        }
        let Some(value) = result else { return self.logql.call_function(name, args) };

        if value.as_text().is_some_and(|text| text.len() > MAX_TEXT_BYTES) {
            return Err("the text is too long".into());
        }
        self.count_steps(value.weight(Self::BYTES_PER_STEP))?;
        Ok(value)
    }

    /// The fields of a missing value are missing too.
    fn call_method(
        &mut self,
        value: &TemplateValue<'a>,
        _name: &str,
        args: &[TemplateValue<'a>],
    ) -> Result<Option<TemplateValue<'a>>, ValueError> {
        Ok(if args.is_empty() && matches!(value, TemplateValue::Nil) { Some(TemplateValue::Nil) } else { None })
    }
}
