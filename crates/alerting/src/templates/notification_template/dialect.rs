//! Connects the functions, methods and limits of notifications to the engine.

use super::{functions, methods, time_methods};
use crate::templates::arguments::string;
use crate::templates::html::{HtmlContext, PrintedValue};
use crate::templates::regex_functions::RegexFunctions;
use crate::templates::step_counter::{BYTES_PER_STEP, MAX_NESTING, StepCounter};
use go_template::{
    BoundedText, DefinedTemplates, Strictness, TemplateDialect, TemplateValue, ValueError, bounded_text,
};

pub(super) struct NotificationDialect<'a> {
    data: TemplateValue<'a>,
    library: &'a DefinedTemplates,
    /// `None` for plain text.
    html: Option<HtmlContext>,
    /// The function `escapeText`.
    escape: fn(&str) -> String,
    steps: StepCounter,
    regexes: RegexFunctions,
}

impl<'a> NotificationDialect<'a> {
    pub fn new(
        data: TemplateValue<'a>,
        library: &'a DefinedTemplates,
        is_html: bool,
        escape: fn(&str) -> String,
    ) -> NotificationDialect<'a> {
        let html = is_html.then(HtmlContext::default);
        NotificationDialect {
            data,
            library,
            html,
            escape,
            steps: StepCounter::start(),
            regexes: RegexFunctions::default(),
        }
    }
}

impl<'a> TemplateDialect<'a> for NotificationDialect<'a> {
    const BYTES_PER_STEP: usize = BYTES_PER_STEP;
    // The deadline bounds long lists of operands.
    const STEPS_PER_OPERAND: usize = 0;
    const MAX_NESTING: usize = MAX_NESTING;
    const MAX_CALL_DEPTH: usize = usize::MAX;

    fn count_steps(&mut self, steps: usize) -> Result<(), ValueError> {
        self.steps.count(steps)
    }

    fn data(&self) -> TemplateValue<'a> {
        self.data.clone()
    }

    fn call_function(&mut self, name: &str, args: &[TemplateValue<'a>]) -> Result<TemplateValue<'a>, ValueError> {
        match name {
            "match" | "reReplaceAll" => self.regexes.call(name, args, &mut self.steps),
            "escapeText" => bounded_text((self.escape)(&string(&args[0])?)).map(TemplateValue::text),
            "routeLabels" => {
                let label = string(&args[0])?;
                let value = self.data.field("RouteLabels").and_then(|labels| labels.field(&label));
                Ok(value.unwrap_or(TemplateValue::text("")))
            }
            _ => functions::call(name, args),
        }
    }

    fn call_method(
        &mut self,
        value: &TemplateValue<'a>,
        name: &str,
        args: &[TemplateValue<'a>],
    ) -> Result<Option<TemplateValue<'a>>, ValueError> {
        match value {
            // A template that is called without an argument has no dot. In Go, its fields have no value either.
            TemplateValue::Nil => Ok(Some(TemplateValue::Nil)),
            TemplateValue::Labels(_) | TemplateValue::List(_) => methods::call(value, name, args, &mut self.steps),
            _ => time_methods::call(value, name, args),
        }
    }

    fn library(&self) -> Option<&'a DefinedTemplates> {
        Some(self.library)
    }

    fn print_literal(&mut self, out: &mut BoundedText, text: &str) -> Result<(), ValueError> {
        let Some(html) = &mut self.html else { return out.add_str(text) };
        // Comments are dropped, so the limit on the result does not bound this work.
        self.steps.count(text.len() / BYTES_PER_STEP)?;
        out.add_str(&html.read_literal(text))
    }

    fn print(
        &mut self,
        out: &mut BoundedText,
        value: &TemplateValue<'a>,
        function: Option<&str>,
        strictness: Strictness,
    ) -> Result<(), ValueError> {
        let Some(html) = &mut self.html else { return out.add_value(value, strictness) };
        let printed = PrintedValue::new(value, function)?;
        self.steps.count(printed.size_bytes() / BYTES_PER_STEP)?;
        out.add_str(&html.escape(&printed)?)
    }
}
