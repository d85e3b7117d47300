//! Runs templates over the labels of one line.

use super::functions::{self, CallContext};
use super::time_functions;
use super::value::FunctionValue;
use super::{TextTemplate, TextTemplateArg, TextTemplateNode, TextTemplatePipe};
use model::RegexBudget;
use std::collections::HashMap;

/// Maximum length of a result in bytes. Functions such as `repeat` must not use up the memory.
pub(crate) const MAX_OUTPUT: usize = 1 << 20;

/// Maximum number of values that a run may create or copy, in units of 256 bytes. Nested loops over the values of one
/// line could run for hours, and a run cannot be interrupted.
const MAX_WORK: usize = 1 << 20;
/// Maximum depth of templates that call each other.
const MAX_CALL_DEPTH: usize = 50;

/// Calls a function that the caller adds to the templates' own, by name. Returns `None` for other names.
pub type CustomFunctions<'s> = dyn Fn(&str, &[FunctionValue]) -> Option<Result<FunctionValue, String>> + 's;

/// The input of a template.
pub struct TemplateScope<'s> {
    pub line: &'s str,
    /// Time of the log line, in Unix nanoseconds.
    pub time: i64,
    /// Time of the query, in Unix nanoseconds.
    pub now: i64,
    pub label: &'s dyn Fn(&str) -> Option<String>,
    /// All labels, for templates that print the dot.
    pub labels: &'s dyn Fn() -> Vec<(String, String)>,
    /// Functions in addition to those of this crate.
    pub functions: Option<&'s CustomFunctions<'s>>,
    /// The value of the dot, if it is not the labels.
    pub dot: Option<FunctionValue>,
    pub variables: Vec<(&'s str, FunctionValue)>,
}

impl TextTemplate {
    /// Runs the template. The error is Go's message.
    pub fn run(&self, scope: &TemplateScope<'_>) -> Result<String, String> {
        let variables = scope.variables.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
        let (out, work, calls, regexes) = Default::default();
        let mut run = TemplateRun {
            template: self,
            scope,
            out,
            variables,
            dot: scope.dot.clone(),
            root: None,
            work,
            calls,
            regexes,
        };
        run.run_nodes(&self.nodes)?;
        Ok(run.out)
    }
}

struct TemplateRun<'r> {
    template: &'r TextTemplate,
    scope: &'r TemplateScope<'r>,
    out: String,
    variables: HashMap<String, FunctionValue>,
    /// The value of the dot within `with`, `range` and called templates. `None`: the labels.
    dot: Option<FunctionValue>,
    /// The value of `$`. `None`: the labels.
    root: Option<FunctionValue>,
    /// Work done so far, see [`MAX_WORK`].
    work: usize,
    /// Current depth of templates that call each other.
    calls: usize,
    regexes: RegexBudget,
}

/// How a loop continues after a node.
#[derive(PartialEq)]
enum LoopControl {
    Next,
    Break,
    Continue,
}

impl TemplateRun<'_> {
    /// Adds to the work done. Fails if it exceeds [`MAX_WORK`].
    fn charge_work(&mut self, work: usize) -> Result<(), String> {
        self.work = self.work.saturating_add(work);
        if self.work <= MAX_WORK {
            return Ok(());
        }
        Err(format!("template: {}: it takes more than {MAX_WORK} operations for one line", self.template.name))
    }

    fn run_nodes(&mut self, nodes: &[TextTemplateNode]) -> Result<LoopControl, String> {
        for node in nodes {
            self.charge_work(1)?;
            let flow = self.run_node(node)?;
            if flow != LoopControl::Next {
                return Ok(flow);
            }
            if self.out.len() > MAX_OUTPUT {
                return Err(format!("template: {}: the text is longer than {MAX_OUTPUT} bytes", self.template.name));
            }
        }
        Ok(LoopControl::Next)
    }

    fn run_node(&mut self, node: &TextTemplateNode) -> Result<LoopControl, String> {
        match node {
            TextTemplateNode::Text(text) => self.out.push_str(text),
            TextTemplateNode::Action(pipe) => {
                let value = self.eval_pipe(pipe)?;
                if pipe.assign.is_none() {
                    self.out.push_str(&value.to_text());
                }
            }
            TextTemplateNode::If { arms, otherwise } => {
                let mut chosen = otherwise;
                for (pipe, body) in arms {
                    if self.eval_pipe(pipe)?.is_true() {
                        chosen = body;
                        break;
                    }
                }
                return self.run_nodes(chosen);
            }
            TextTemplateNode::With { pipe, body, otherwise } => {
                let value = self.eval_pipe(pipe)?;
                return if value.is_true() { self.run_with_dot(value, body) } else { self.run_nodes(otherwise) };
            }
            TextTemplateNode::Range { pipe, names, body, otherwise } => {
                let items = self.range_items(pipe)?;
                if items.is_empty() {
                    return self.run_nodes(otherwise);
                }
                for (key, value) in items {
                    self.charge_work(1 + value.weight())?;
                    match names.as_slice() {
                        [item] => drop(self.variables.insert(item.clone(), value.clone())),
                        [index, item] => {
                            self.variables.insert(index.clone(), key);
                            self.variables.insert(item.clone(), value.clone());
                        }
                        _ => {}
                    }
                    if self.run_with_dot(value, body)? == LoopControl::Break {
                        break;
                    }
                }
            }
            TextTemplateNode::Template(name, given) => self.template(name, given.as_ref())?,
            TextTemplateNode::Break => return Ok(LoopControl::Break),
            TextTemplateNode::Continue => return Ok(LoopControl::Continue),
        }
        Ok(LoopControl::Next)
    }

    /// Returns the elements of a `range`, with their indexes or keys.
    fn range_items(&mut self, pipe: &TextTemplatePipe) -> Result<Vec<(FunctionValue, FunctionValue)>, String> {
        match self.eval_pipe(pipe)? {
            FunctionValue::List(list) => Ok((0..).map(FunctionValue::Int).zip(list).collect()),
            FunctionValue::Map(map) => {
                Ok(map.into_iter().map(|(key, value)| (FunctionValue::Text(key), value)).collect())
            }
            FunctionValue::Missing => Ok(Vec::new()),
            value => Err(self.format_failure("range", 0, &format!("range can't iterate over {}", value.to_text()))),
        }
    }

    fn run_with_dot(&mut self, dot: FunctionValue, body: &[TextTemplateNode]) -> Result<LoopControl, String> {
        let before = self.dot.replace(dot);
        let result = self.run_nodes(body);
        self.dot = before;
        result
    }

    /// Runs a defined template, which sees only its argument.
    fn template(&mut self, name: &str, given: Option<&TextTemplatePipe>) -> Result<(), String> {
        let template = self.template;
        let Some((_, body)) = template.defined.iter().rfind(|(defined, _)| defined == name) else {
            return Err(self.format_failure("template", 0, &format!("template {name:?} not defined")));
        };
        if self.calls >= MAX_CALL_DEPTH {
            return Err(self.format_failure(
                "template",
                0,
                &format!("templates are nested more than {MAX_CALL_DEPTH} levels deep"),
            ));
        }
        let given = given.map_or(Ok(FunctionValue::Missing), |pipe| self.eval_pipe(pipe))?;
        let root = self.root.replace(given.clone());
        let variables = std::mem::take(&mut self.variables);
        self.calls += 1;
        let result = self.run_with_dot(given, body);
        self.calls -= 1;
        (self.root, self.variables) = (root, variables);
        result.map(|_| ())
    }

    fn eval_pipe(&mut self, pipe: &TextTemplatePipe) -> Result<FunctionValue, String> {
        let mut last: Option<FunctionValue> = None;
        for command in &pipe.commands {
            last = Some(self.eval_command(command, last)?);
        }
        let value = last.unwrap_or(FunctionValue::Missing);
        if let Some(name) = &pipe.assign {
            self.variables.insert(name.clone(), value.clone());
        }
        Ok(value)
    }

    fn eval_command(&mut self, args: &[TextTemplateArg], last: Option<FunctionValue>) -> Result<FunctionValue, String> {
        let Some((first, rest)) = args.split_first() else {
            return Ok(FunctionValue::Missing);
        };
        let TextTemplateArg::Function(name, at) = first else {
            if rest.is_empty() && last.is_none() {
                return self.eval_arg(first);
            }
            let mut values =
                rest.iter().map(|arg| self.eval_arg(arg)).collect::<Result<Vec<FunctionValue>, String>>()?;
            values.extend(last);
            return self.call_method(first, &values);
        };
        // `and` and `or` do not evaluate arguments after the deciding one.
        if matches!(*name, "and" | "or") {
            let mut value = FunctionValue::Missing;
            for arg in rest {
                value = self.eval_arg(arg)?;
                if value.is_true() == (*name == "or") {
                    return Ok(value);
                }
            }
            return Ok(last.unwrap_or(value));
        }
        let mut values = rest.iter().map(|arg| self.eval_arg(arg)).collect::<Result<Vec<FunctionValue>, String>>()?;
        values.extend(last);
        self.call_function(name, *at, &values)
    }

    fn call_function(
        &mut self,
        name: &'static str,
        at: usize,
        values: &[FunctionValue],
    ) -> Result<FunctionValue, String> {
        let context = CallContext {
            line: self.scope.line,
            time: self.scope.time,
            now: self.scope.now,
            regexes: &mut self.regexes,
        };
        let own = self.scope.functions.and_then(|functions| functions(name, values));
        let value = own.unwrap_or_else(|| functions::call_function(name, values, context));
        let value = value.map_err(|why| self.format_failure(name, at, &why))?;
        self.charge_work(value.weight())?;
        if let FunctionValue::Text(text) = &value
            && text.len() > MAX_OUTPUT
        {
            return Err(self.format_failure(name, at, &format!("the text is longer than {MAX_OUTPUT} bytes")));
        }
        Ok(value)
    }

    fn format_failure(&self, name: &str, at: usize, why: &str) -> String {
        let template = &self.template.name;
        format!("template: {template}:1:{at}: executing \"{template}\" at <{name}>: {why}")
    }

    fn eval_arg(&mut self, arg: &TextTemplateArg) -> Result<FunctionValue, String> {
        let value = self.arg_value(arg)?;
        // The results of functions are charged in `call_function`.
        if !matches!(arg, TextTemplateArg::Function(..)) {
            self.charge_work(value.weight())?;
        }
        Ok(value)
    }

    fn arg_value(&mut self, arg: &TextTemplateArg) -> Result<FunctionValue, String> {
        Ok(match arg {
            TextTemplateArg::Dot => self.dot(),
            TextTemplateArg::Field(path) => self.resolve_field(path)?,
            TextTemplateArg::Variable(name, path) => self.resolve_members(self.variable(name), path)?,
            TextTemplateArg::Function(name, at) => self.call_function(name, *at, &[])?,
            TextTemplateArg::Text(text) => FunctionValue::Text(text.clone()),
            TextTemplateArg::Int(value) => FunctionValue::Int(*value),
            TextTemplateArg::Float(value) => FunctionValue::Float(*value),
            TextTemplateArg::Bool(value) => FunctionValue::Bool(*value),
            TextTemplateArg::Nil => FunctionValue::Missing,
            TextTemplateArg::Paren(pipe) => self.eval_pipe(pipe)?,
            TextTemplateArg::Chain(arg, path) => {
                let value = self.eval_arg(arg)?;
                self.resolve_members(value, path)?
            }
        })
    }

    /// Calls the method at the end of an operand.
    fn call_method(&mut self, operand: &TextTemplateArg, values: &[FunctionValue]) -> Result<FunctionValue, String> {
        let none = || format!("template: {}: can't give argument to non-function", self.template.name);
        let path = match operand {
            TextTemplateArg::Field(path) | TextTemplateArg::Variable(_, path) | TextTemplateArg::Chain(_, path) => path,
            _ => return Err(none()),
        };
        let (name, before) = path.split_last().ok_or_else(none)?;
        let owner = match operand {
            TextTemplateArg::Variable(variable, _) => self.resolve_members(self.variable(variable), before)?,
            TextTemplateArg::Chain(arg, _) => {
                let value = self.eval_arg(arg)?;
                self.resolve_members(value, before)?
            }
            _ if before.is_empty() => self.dot(),
            _ => self.resolve_field(before)?,
        };
        let called = time_functions::call_method(&owner, name, values);
        called
            .unwrap_or_else(|| Err(format!("{name} has arguments but cannot be invoked as function")))
            .map_err(|why| self.format_failure(name, 0, &why))
    }

    /// Resolves a path of fields. Times and durations also have methods.
    fn resolve_members(&self, value: FunctionValue, path: &[String]) -> Result<FunctionValue, String> {
        path.iter().try_fold(value, |value, name| match time_functions::call_method(&value, name, &[]) {
            Some(called) => called.map_err(|why| self.format_failure(name, 0, &why)),
            None => Ok(value.field(name)),
        })
    }

    fn variable(&self, name: &str) -> FunctionValue {
        if name.is_empty() {
            return self.root.clone().unwrap_or_else(|| self.all_labels());
        }
        self.variables.get(name).cloned().unwrap_or(FunctionValue::Missing)
    }

    fn dot(&self) -> FunctionValue {
        self.dot.clone().unwrap_or_else(|| self.all_labels())
    }

    fn all_labels(&self) -> FunctionValue {
        let mut labels = (self.scope.labels)();
        labels.sort();
        FunctionValue::Map(labels.into_iter().map(|(name, value)| (name, FunctionValue::Text(value))).collect())
    }

    fn resolve_field(&self, path: &[String]) -> Result<FunctionValue, String> {
        let Some((first, rest)) = path.split_first() else {
            return Ok(FunctionValue::Missing);
        };
        match &self.dot {
            Some(dot) => self.resolve_members(dot.clone(), path),
            None => self.resolve_members(FunctionValue::Text((self.scope.label)(first).unwrap_or_default()), rest),
        }
    }
}
