//! Connects the functions, methods and limits of this crate to the engine.

use crate::functions::{self, FunctionState};
use crate::inputs::{ExpandError, TemplateContext};
use crate::notification_methods;
use crate::step_counter::BYTES_PER_STEP;
use go_template::{
    BoundedText, DefinedTemplates, GoTemplate, Strictness, TemplateDialect, TemplateValue, bounded_text, html_escape,
};

/// The weight of the layout of a time.
const MAX_LAYOUT_STEPS: usize = 1000;

pub(crate) fn expand<'a>(
    template: &'a GoTemplate,
    context: TemplateContext<'a>,
    data: TemplateValue<'a>,
    variables: Vec<TemplateValue<'a>>,
) -> Result<String, ExpandError> {
    let mut dialect = AlertingDialect { data, state: FunctionState::new(context), missing_input: None };
    let result = template.execute(&mut dialect, variables);
    result.map_err(|error| dialect.missing_input.unwrap_or_else(|| ExpandError::Failed(error.to_string())))
}

struct AlertingDialect<'a> {
    data: TemplateValue<'a>,
    state: FunctionState<'a>,
    /// Set if a function ended the run because it needs the answer to a query.
    missing_input: Option<ExpandError>,
}

impl<'a> TemplateDialect<'a> for AlertingDialect<'a> {
    const BYTES_PER_STEP: usize = BYTES_PER_STEP;
    // The deadline bounds long lists of operands.
    const STEPS_PER_OPERAND: usize = 0;
    const MAX_NESTING: usize = 100;
    const MAX_CALL_DEPTH: usize = usize::MAX;

    fn count_steps(&mut self, steps: usize) -> Result<(), String> {
        self.state.steps.count(steps)
    }

    fn data(&self) -> TemplateValue<'a> {
        self.data.clone()
    }

    fn call_function(&mut self, name: &str, args: &[TemplateValue<'a>]) -> Result<TemplateValue<'a>, String> {
        functions::call(&mut self.state, name, args).map_err(|error| match error {
            ExpandError::Failed(why) => why,
            missing => self.missing_input.insert(missing).to_string(),
        })
    }

    fn call_method(
        &mut self,
        value: &TemplateValue<'a>,
        name: &str,
        args: &[TemplateValue<'a>],
    ) -> Result<Option<TemplateValue<'a>>, String> {
        if let TemplateContext::Notification { .. } = self.state.context
            && let Some(result) = notification_methods::call(value, name, args)
        {
            self.count_steps(args.iter().chain([value]).map(|read| read.weight(BYTES_PER_STEP)).sum())?;
            return Ok(Some(result));
        }
        check_time_arguments(value, name, args).map(|()| None)
    }

    fn library(&self) -> Option<&'a DefinedTemplates> {
        match self.state.context {
            TemplateContext::Notification { library, .. } => Some(library),
            TemplateContext::Rule(..) => None,
        }
    }

    fn print(
        &mut self,
        out: &mut BoundedText,
        value: &TemplateValue<'a>,
        function: Option<&str>,
        strictness: Strictness,
    ) -> Result<(), String> {
        let is_safe = matches!(function, Some("safeHtml" | "html"));
        match self.state.context {
            TemplateContext::Notification { is_html: true, .. } if !is_safe => {
                out.add_str(&html_escape(&bounded_text(value)?)?)
            }
            _ => out.add_value(value, strictness),
        }
    }
}

/// The methods of times and durations convert any argument. In alerts, one of another type is an error.
fn check_time_arguments(value: &TemplateValue<'_>, name: &str, args: &[TemplateValue<'_>]) -> Result<(), String> {
    use TemplateValue::{Duration, Int, Text, Time, Zoned};
    let kind = match value {
        Time(_) | Zoned(_) => "time",
        Duration(_) => "duration",
        _ => return Ok(()),
    };
    match (name, args) {
        ("Format", [layout]) if layout.weight(BYTES_PER_STEP) > MAX_LAYOUT_STEPS => {
            Err(format!("error calling {name}: the argument is too long"))
        }
        (_, [])
        | ("Format", [Text(_)])
        | ("Add" | "Round" | "Truncate", [Duration(_)])
        | ("AddDate", [Int(_), Int(_), Int(_)])
        | ("After" | "Before" | "Compare" | "Equal" | "Sub", [Time(_) | Zoned(_)]) => Ok(()),
        _ => Err(format!("wrong arguments for {name} of a {kind}")),
    }
}
