//! Runs a template. Queries do this for each row, so constants and the fields that a dialect lends are not copied.

use crate::bounded_text::BoundedText;
use crate::dialect::TemplateDialect;
use crate::error::{FailedPart, TemplateRunError, TextPosition, ValueError};
use crate::tree::{
    ActionPipeline, CalledFunction, CommandOperand, FunctionKind, GoTemplate, NodeBlock, OperandTerm, SyntaxNode,
    VariableSlot,
};
use crate::value::{Strictness, TemplateValue};
use crate::{builtins, time_methods};
use std::borrow::Cow;

impl GoTemplate {
    /// `variables` are the values of [`TemplateSyntax::variables`](crate::TemplateSyntax::variables).
    pub fn execute<'a>(
        &'a self,
        dialect: &mut impl TemplateDialect<'a>,
        variables: Vec<TemplateValue<'a>>,
    ) -> Result<String, TemplateRunError> {
        let mut run = TemplateRun {
            template: self,
            dialect,
            out: BoundedText::default(),
            root: None,
            variables,
            first_variable: 0,
            args: Vec::new(),
            nesting: 0,
            call_depth: 0,
        };
        run.run_block(&self.main, None).map_err(|error| *error)?;
        Ok(run.out.into_string())
    }
}

struct TemplateRun<'a, 'd, D> {
    template: &'a GoTemplate,
    dialect: &'d mut D,
    out: BoundedText,
    /// The value of `$` in a called template.
    root: Option<TemplateValue<'a>>,
    /// The variables of all running templates. Those of the innermost begin at `first_variable`.
    variables: Vec<TemplateValue<'a>>,
    first_variable: usize,
    /// The arguments of all commands that are being evaluated, the innermost last.
    args: Vec<TemplateValue<'a>>,
    nesting: usize,
    call_depth: usize,
}

/// The value of the dot. `None` stands for the dialect's data.
type DotValue<'v, 'a> = Option<&'v TemplateValue<'a>>;

/// The error is boxed to keep results small.
type RunResult<T> = Result<T, Box<TemplateRunError>>;

/// Control flow after a node.
#[derive(Debug, Clone, Copy, PartialEq)]
enum NodeFlow {
    Next,
    Break,
    Continue,
}

#[cold]
fn failure(position: TextPosition, part: FailedPart, reason: impl ToString) -> Box<TemplateRunError> {
    Box::new(TemplateRunError { position, part, reason: reason.to_string() })
}

impl<'a, D: TemplateDialect<'a>> TemplateRun<'a, '_, D> {
    #[inline]
    fn count_steps(&mut self, position: TextPosition, steps: usize) -> RunResult<()> {
        self.dialect.count_steps(steps).map_err(|why| failure(position, FailedPart::Other, why))
    }

    /// Texts may be copies, so counting each one bounds the memory of a template too.
    #[inline]
    fn count_text(&mut self, position: TextPosition, value: &TemplateValue<'a>) -> RunResult<()> {
        match value {
            TemplateValue::Text(text) if text.len() >= D::BYTES_PER_STEP => {
                self.count_steps(position, text.len() / D::BYTES_PER_STEP)
            }
            _ => Ok(()),
        }
    }

    /// Runs a block or a command one level deeper.
    #[inline]
    fn nest<T>(&mut self, position: TextPosition, inner: impl FnOnce(&mut Self) -> RunResult<T>) -> RunResult<T> {
        if self.nesting == D::MAX_NESTING {
            let why = format!("blocks and templates nest deeper than {}", D::MAX_NESTING);
            return Err(failure(position, FailedPart::Other, why));
        }
        self.count_steps(position, 1)?;
        self.nesting += 1;
        let result = inner(self);
        self.nesting -= 1;
        result
    }

    fn run_block(&mut self, nodes: &'a NodeBlock, dot: DotValue<'_, 'a>) -> RunResult<NodeFlow> {
        for node in nodes {
            let flow = self.run_node(node, dot)?;
            if flow != NodeFlow::Next {
                return Ok(flow);
            }
        }
        Ok(NodeFlow::Next)
    }

    fn run_node(&mut self, node: &'a SyntaxNode, dot: DotValue<'_, 'a>) -> RunResult<NodeFlow> {
        match node {
            SyntaxNode::Text(text) => {
                let printed = self.dialect.print_literal(&mut self.out, text);
                printed.map_err(|why| failure(TextPosition::START, FailedPart::Other, why))?;
            }
            SyntaxNode::Action(pipe) => self.run_action(pipe, dot)?,
            SyntaxNode::Choice { is_with, arms, otherwise } => return self.run_choice(*is_with, arms, otherwise, dot),
            SyntaxNode::Range { pipe, body, otherwise } => return self.run_range(pipe, body, otherwise, dot),
            SyntaxNode::Template { name, pipe, position } => self.call_template(name, pipe.as_ref(), *position, dot)?,
            SyntaxNode::Break => return Ok(NodeFlow::Break),
            SyntaxNode::Continue => return Ok(NodeFlow::Continue),
        }
        Ok(NodeFlow::Next)
    }

    fn run_action(&mut self, pipe: &'a ActionPipeline, dot: DotValue<'_, 'a>) -> RunResult<()> {
        let value = self.evaluate_pipeline(pipe, dot)?;
        if !pipe.variables.is_empty() {
            return Ok(());
        }
        let function = match pipe.commands.last().and_then(|command| command.first()) {
            Some(CommandOperand { term: OperandTerm::Function(function), .. }) => Some(function.signature.0),
            _ => None,
        };
        let printed = self.dialect.print(&mut self.out, &value, function, self.template.strictness);
        printed.map_err(|why| failure(pipe.position, FailedPart::Other, why))
    }

    fn run_choice(
        &mut self,
        is_with: bool,
        arms: &'a [(ActionPipeline, NodeBlock)],
        otherwise: &'a NodeBlock,
        dot: DotValue<'_, 'a>,
    ) -> RunResult<NodeFlow> {
        for (pipe, body) in arms {
            let value = self.evaluate_pipeline(pipe, dot)?;
            if value.is_true() {
                let dot = if is_with { Some(&value) } else { dot };
                return self.nest(pipe.position, |run| run.run_block(body, dot));
            }
        }
        self.nest(TextPosition::START, |run| run.run_block(otherwise, dot))
    }

    fn run_range(
        &mut self,
        pipe: &'a ActionPipeline,
        body: &'a NodeBlock,
        otherwise: &'a NodeBlock,
        dot: DotValue<'_, 'a>,
    ) -> RunResult<NodeFlow> {
        let over = self.evaluate_pipeline(pipe, dot)?;
        let items = range_items(&over).map_err(|why| failure(pipe.position, FailedPart::Keyword("range"), why))?;
        let mut items = items.peekable();
        if items.peek().is_none() {
            return self.nest(pipe.position, |run| run.run_block(otherwise, dot));
        }
        for (key, item) in items {
            self.count_text(pipe.position, &key)?;
            self.count_text(pipe.position, &item)?;
            if let [key_slot, _] = pipe.variables[..] {
                self.set_variable(pipe.position, key_slot, key)?;
            }
            if let Some(slot) = pipe.variables.last() {
                self.set_variable(pipe.position, *slot, item.clone())?;
            }
            if self.nest(pipe.position, |run| run.run_block(body, Some(&item)))? == NodeFlow::Break {
                break;
            }
        }
        Ok(NodeFlow::Next)
    }

    /// Runs a defined template, which sees only its argument.
    fn call_template(
        &mut self,
        name: &str,
        pipe: Option<&'a ActionPipeline>,
        position: TextPosition,
        dot: DotValue<'_, 'a>,
    ) -> RunResult<()> {
        let fail = |why: String| Err(failure(position, FailedPart::Keyword("template"), why));
        let argument = pipe.map_or(Ok(TemplateValue::Nil), |pipe| self.evaluate_pipeline(pipe, dot))?;
        let own = self.template.defined.get(name);
        let Some(body) = own.or_else(|| self.dialect.library()?.get(name)) else {
            return fail(format!("template {name:?} not defined"));
        };
        if self.call_depth == D::MAX_CALL_DEPTH {
            return fail(format!("templates are nested more than {} levels deep", D::MAX_CALL_DEPTH));
        }
        let outer_root = self.root.replace(argument.clone());
        let outer_first = std::mem::replace(&mut self.first_variable, self.variables.len());
        self.call_depth += 1;
        self.nest(position, |run| run.run_block(body, Some(&argument)))?;
        self.call_depth -= 1;
        self.variables.truncate(self.first_variable);
        self.first_variable = outer_first;
        self.root = outer_root;
        Ok(())
    }

    fn set_variable(&mut self, position: TextPosition, slot: VariableSlot, value: TemplateValue<'a>) -> RunResult<()> {
        let at = self.first_variable + slot;
        if at >= self.variables.len() {
            self.count_steps(position, at - self.variables.len())?;
            self.variables.resize(at + 1, TemplateValue::Nil);
        }
        self.variables[at] = value;
        Ok(())
    }

    fn evaluate_pipeline(&mut self, pipe: &'a ActionPipeline, dot: DotValue<'_, 'a>) -> RunResult<TemplateValue<'a>> {
        let mut piped = None;
        for command in &pipe.commands {
            piped = Some(self.nest(pipe.position, |run| run.evaluate_command(command, piped, dot))?);
        }
        let value = piped.unwrap_or(TemplateValue::Nil);
        for slot in &pipe.variables {
            self.set_variable(pipe.position, *slot, value.clone())?;
        }
        Ok(value)
    }

    /// `piped` is the result of the previous command of the pipeline, which becomes the last argument.
    fn evaluate_command(
        &mut self,
        command: &'a [CommandOperand],
        piped: Option<TemplateValue<'a>>,
        dot: DotValue<'_, 'a>,
    ) -> RunResult<TemplateValue<'a>> {
        let Some((first, rest)) = command.split_first() else { return Ok(TemplateValue::Nil) };
        match first.term {
            OperandTerm::Nil if self.template.strictness == Strictness::Strict => {
                return Err(failure(first.position, FailedPart::Other, "nil is not a command"));
            }
            OperandTerm::Function(CalledFunction { kind: FunctionKind::ShortCircuit { stops_at }, .. }) => {
                return self.short_circuit(stops_at, rest, piped, dot);
            }
            _ => {}
        }
        let first_arg = self.args.len();
        for operand in rest {
            let value = self.evaluate_operand(operand, self.args.len(), dot)?;
            self.args.push(value);
        }
        if let Some(value) = piped {
            self.args.push(value);
        }
        let result = self.evaluate_operand(first, first_arg, dot);
        self.args.truncate(first_arg);
        result
    }

    fn short_circuit(
        &mut self,
        stops_at: bool,
        operands: &'a [CommandOperand],
        piped: Option<TemplateValue<'a>>,
        dot: DotValue<'_, 'a>,
    ) -> RunResult<TemplateValue<'a>> {
        let mut value = TemplateValue::Nil;
        for operand in operands {
            self.count_steps(operand.position, D::STEPS_PER_OPERAND)?;
            value = self.evaluate_operand(operand, self.args.len(), dot)?;
            if value.is_true() == stops_at {
                return Ok(value);
            }
        }
        Ok(piped.unwrap_or(value))
    }

    /// The arguments from `first_arg` on go to the operand's function, or to the method that its last field names.
    fn evaluate_operand(
        &mut self,
        operand: &'a CommandOperand,
        first_arg: usize,
        dot: DotValue<'_, 'a>,
    ) -> RunResult<TemplateValue<'a>> {
        let position = operand.position;
        let no_args = self.args.len();
        let mut fields = operand.fields.as_slice();
        let mut value = match &operand.term {
            OperandTerm::Function(function) => {
                self.call_function(*function, position, if fields.is_empty() { first_arg } else { no_args })?
            }
            _ if first_arg < no_args && fields.is_empty() => {
                return Err(failure(position, FailedPart::Other, "can't give argument to non-function"));
            }
            OperandTerm::Dot => match dot {
                Some(dot) => dot.clone(),
                None => self.read_data(position, &mut fields, first_arg < no_args)?,
            },
            OperandTerm::Root => match &self.root {
                Some(root) => root.clone(),
                None => self.read_data(position, &mut fields, first_arg < no_args)?,
            },
            OperandTerm::Nil => TemplateValue::Nil,
            OperandTerm::Bool(value) => TemplateValue::Bool(*value),
            OperandTerm::Int(value) => TemplateValue::Int(*value),
            OperandTerm::Float(value) => TemplateValue::Float(*value),
            OperandTerm::Text(text) => TemplateValue::Text(Cow::Borrowed(text)),
            OperandTerm::Variable(slot) => {
                self.variables.get(self.first_variable + slot).cloned().unwrap_or(TemplateValue::Nil)
            }
            OperandTerm::Pipeline(pipe) => self.evaluate_pipeline(pipe, dot)?,
        };
        self.count_text(position, &value)?;
        while let Some((name, rest)) = fields.split_first() {
            fields = rest;
            let member = self.read_member(&value, name, if rest.is_empty() { first_arg } else { no_args });
            value = member.map_err(|why| failure(position, FailedPart::Member(name.clone()), why))?;
            self.count_text(position, &value)?;
        }
        Ok(value)
    }

    /// Returns the dialect's data. If the dialect can look up the first of `fields` directly, returns that instead and
    /// removes it from `fields`.
    fn read_data(
        &mut self,
        position: TextPosition,
        fields: &mut &'a [String],
        has_args: bool,
    ) -> RunResult<TemplateValue<'a>> {
        if let Some((name, rest)) = fields.split_first()
            && !(has_args && rest.is_empty())
            && let Some(value) = self.dialect.data_field(name)
        {
            *fields = rest;
            return Ok(value);
        }
        let data = self.dialect.data();
        self.count_steps(position, data.weight(D::BYTES_PER_STEP))?;
        Ok(data)
    }

    fn call_function(
        &mut self,
        function: CalledFunction,
        position: TextPosition,
        first_arg: usize,
    ) -> RunResult<TemplateValue<'a>> {
        let (name, least, most) = *function.signature;
        let fail = |why: String| failure(position, FailedPart::Function(name), why);
        let unread = usize::from(function.kind == FunctionKind::Builtin && builtins::only_looks_up(name));
        let read = self.args[first_arg..].iter().skip(unread);
        let weights = read.map(|arg| D::STEPS_PER_OPERAND + arg.weight(D::BYTES_PER_STEP));
        self.count_steps(position, 1 + weights.sum::<usize>())?;
        let args = &self.args[first_arg..];
        if !(least..=most).contains(&args.len()) {
            let want = if least == most { least.to_string() } else { format!("at least {least}") };
            return Err(fail(format!("wrong number of args for {name}: want {want} got {}", args.len())));
        }
        let result = match function.kind {
            FunctionKind::Dialect => self.dialect.call_function(name, args),
            _ => builtins::call(name, args, self.template.strictness),
        };
        result.map_err(|why| fail(format!("error calling {name}: {why}")))
    }

    /// Calls a method, or reads a field.
    fn read_member(
        &mut self,
        value: &TemplateValue<'a>,
        name: &str,
        first_arg: usize,
    ) -> Result<TemplateValue<'a>, ValueError> {
        self.dialect.count_steps(D::STEPS_PER_OPERAND)?;
        let args = &self.args[first_arg..];
        if let Some(result) = self.dialect.call_method(value, name, args)? {
            return Ok(result);
        }
        if let Some(result) = time_methods::call(value, name, args) {
            return result;
        }
        let found = match value.field(name) {
            Some(found) => found,
            None if self.template.strictness == Strictness::Lenient => TemplateValue::Nil,
            None => return Err(missing_field(value, name).into()),
        };
        match value {
            _ if args.is_empty() => Ok(found),
            TemplateValue::Labels(_) | TemplateValue::Map(_) => {
                Err(format!("{name} is not a method but has arguments").into())
            }
            _ => Err(format!("{name} has arguments but cannot be invoked as function").into()),
        }
    }
}

/// The indexes or keys of a value, each with its element.
type RangeItems<'v, 'a> = Box<dyn Iterator<Item = (TemplateValue<'a>, TemplateValue<'a>)> + 'v>;

fn range_items<'v, 'a>(over: &'v TemplateValue<'a>) -> Result<RangeItems<'v, 'a>, ValueError> {
    Ok(match over {
        TemplateValue::Int(count) => Box::new((0..*count).map(|n| (TemplateValue::Int(n), TemplateValue::Int(n)))),
        TemplateValue::List(list) => Box::new((0..).map(TemplateValue::Int).zip(list.iter().cloned())),
        TemplateValue::Labels(labels) => {
            Box::new(labels.iter().map(|(name, value)| (TemplateValue::text(name), TemplateValue::text(value))))
        }
        TemplateValue::Map(map) => {
            Box::new(map.entries().iter().map(|(key, value)| (TemplateValue::text(key), value.clone())))
        }
        TemplateValue::Nil => Box::new(std::iter::empty()),
        other => return Err(format!("range can't iterate over {}", other.type_name()).into()),
    })
}

fn missing_field(value: &TemplateValue<'_>, name: &str) -> String {
    match value {
        TemplateValue::Record(fields) => {
            let known: Vec<&str> = fields.iter().map(|(name, _)| *name).collect();
            format!("there is no field .{name}: there are {}", known.join(", "))
        }
        TemplateValue::Nil => format!("nil pointer evaluating interface {{}}.{name}"),
        other => format!("can't evaluate field {name} in type {}", other.type_name()),
    }
}

#[cfg(test)]
mod tests;
