//! What the user of a template supplies for one run.

use crate::bounded_text::BoundedText;
use crate::error::ValueError;
use crate::tree::DefinedTemplates;
use crate::value::{Strictness, TemplateValue};

/// The data, functions and limits of one run.
pub trait TemplateDialect<'a> {
    /// Creating, copying or reading this many bytes of text counts as a step.
    const BYTES_PER_STEP: usize;
    /// The steps that each argument and each field counts as, besides its text.
    const STEPS_PER_OPERAND: usize;
    /// The limit of nested blocks, parentheses and template calls.
    const MAX_NESTING: usize;
    /// The limit of nested template calls alone.
    const MAX_CALL_DEPTH: usize;

    /// Counts work, and fails to end the run. A command, a function call and a block are one step each.
    fn count_steps(&mut self, steps: usize) -> Result<(), ValueError>;

    /// Returns the first value of the dot. Only templates that need it whole ask for it.
    fn data(&self) -> TemplateValue<'a>;

    /// Returns a field of [`data`](Self::data), if that is possible without building all of it.
    fn data_field(&self, _name: &str) -> Option<TemplateValue<'a>> {
        None
    }

    /// Calls one of [`TemplateSyntax::functions`](crate::TemplateSyntax::functions). The number of arguments is within
    /// its signature, and reading them once has been counted.
    fn call_function(&mut self, name: &str, args: &[TemplateValue<'a>]) -> Result<TemplateValue<'a>, ValueError>;

    /// Calls a method. With `None`, the engine tries the methods of times and durations, and then fields.
    fn call_method(
        &mut self,
        _value: &TemplateValue<'a>,
        _name: &str,
        _args: &[TemplateValue<'a>],
    ) -> Result<Option<TemplateValue<'a>>, ValueError> {
        Ok(None)
    }

    /// Returns templates that can be called besides those that the text defines.
    fn library(&self) -> Option<&'a DefinedTemplates> {
        None
    }

    /// Adds a part of the template that is outside of actions to the text so far.
    #[inline]
    fn print_literal(&mut self, out: &mut BoundedText, text: &str) -> Result<(), ValueError> {
        out.add_str(text)
    }

    /// Adds the value of an action to the text so far. `function` is the last one of the action's pipeline.
    fn print(
        &mut self,
        out: &mut BoundedText,
        value: &TemplateValue<'a>,
        _function: Option<&str>,
        strictness: Strictness,
    ) -> Result<(), ValueError> {
        out.add_value(value, strictness)
    }
}
