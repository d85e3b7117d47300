//! Connects the functions and limits of rules to the engine.

use super::functions::{self, FunctionState};
use crate::templates::arguments::is_long_layout;
use crate::templates::inputs::ExpandError;
use crate::templates::step_counter::{BYTES_PER_STEP, MAX_NESTING};
use go_template::{GoTemplate, TemplateDialect, TemplateValue, ValueError};

pub(super) fn expand<'a>(
    template: &'a GoTemplate,
    state: FunctionState<'a>,
    data: TemplateValue<'a>,
    variables: Vec<TemplateValue<'a>>,
) -> Result<String, ExpandError> {
    let mut dialect = RuleDialect { data, state, missing_input: None };
    let result = template.execute(&mut dialect, variables);
    result.map_err(|error| dialect.missing_input.unwrap_or_else(|| ExpandError::Failed(error.to_string())))
}

struct RuleDialect<'a> {
    data: TemplateValue<'a>,
    state: FunctionState<'a>,
    /// Set if a function ended the run because it needs the answer to a query.
    missing_input: Option<ExpandError>,
}

impl<'a> TemplateDialect<'a> for RuleDialect<'a> {
    const BYTES_PER_STEP: usize = BYTES_PER_STEP;
    // The deadline bounds long lists of operands.
    const STEPS_PER_OPERAND: usize = 0;
    const MAX_NESTING: usize = MAX_NESTING;
    const MAX_CALL_DEPTH: usize = usize::MAX;

    fn count_steps(&mut self, steps: usize) -> Result<(), ValueError> {
        self.state.steps.count(steps)
    }

    fn data(&self) -> TemplateValue<'a> {
        self.data.clone()
    }

    fn call_function(&mut self, name: &str, args: &[TemplateValue<'a>]) -> Result<TemplateValue<'a>, ValueError> {
        functions::call(&mut self.state, name, args).map_err(|error| match error {
            ExpandError::Failed(why) => why.into(),
            missing => self.missing_input.insert(missing).to_string().into(),
        })
    }

    fn call_method(
        &mut self,
        value: &TemplateValue<'a>,
        name: &str,
        args: &[TemplateValue<'a>],
    ) -> Result<Option<TemplateValue<'a>>, ValueError> {
        check_time_arguments(value, name, args).map(|()| None)
    }
}

/// The methods of times and durations convert any argument. In alerts, one of another type is an error.
fn check_time_arguments(value: &TemplateValue<'_>, name: &str, args: &[TemplateValue<'_>]) -> Result<(), ValueError> {
    use TemplateValue::{Duration, Int, Text, Time, Zoned};
    let kind = match value {
        Time(_) | Zoned(_) => "time",
        Duration(_) => "duration",
        _ => return Ok(()),
    };
    match (name, args) {
        ("Format", [layout]) if is_long_layout(layout) => {
            Err(format!("error calling {name}: the argument is too long").into())
        }
        (_, [])
        | ("Format", [Text(_)])
        | ("Add" | "Round" | "Truncate", [Duration(_)])
        | ("AddDate", [Int(_), Int(_), Int(_)])
        | ("After" | "Before" | "Compare" | "Equal" | "Sub", [Time(_) | Zoned(_)]) => Ok(()),
        _ => Err(format!("wrong arguments for {name} of a {kind}").into()),
    }
}
