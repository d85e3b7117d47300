//! The parser of templates and its syntax tree.

use crate::lexer::{self, PlacedToken, SyntaxError, TemplateToken, TextPosition};
use std::collections::HashMap;

/// Nested blocks and parentheses.
const MAX_NESTING: usize = 64;
/// Variables in scope. Each use of one searches them.
const MAX_VARIABLES: usize = 1000;

pub(crate) type NodeBlock = Vec<SyntaxNode>;

#[derive(Debug, PartialEq)]
pub(crate) enum SyntaxNode {
    Text(String),
    Action(ActionPipeline),
    /// `if` and `with`: the first arm whose pipeline is true, or `otherwise`.
    Choice {
        is_with: bool,
        arms: Vec<(ActionPipeline, NodeBlock)>,
        otherwise: NodeBlock,
    },
    Range {
        pipe: ActionPipeline,
        body: NodeBlock,
        otherwise: NodeBlock,
    },
    /// `{{template "name" pipeline}}`
    Template {
        name: String,
        pipe: Option<ActionPipeline>,
        position: TextPosition,
    },
    Break,
    Continue,
}

#[derive(Debug, PartialEq)]
pub(crate) struct ActionPipeline {
    pub position: TextPosition,
    /// Variables that are set. Only `range` can set two.
    pub variables: Vec<String>,
    /// Whether the variables are declared (`:=`) or assigned (`=`).
    pub declares: bool,
    /// The first operand of a command is its function, the others are arguments.
    pub commands: Vec<Vec<CommandOperand>>,
}

/// A value followed by field accesses: `$a.b.c`.
#[derive(Debug, PartialEq)]
pub(crate) struct CommandOperand {
    pub term: OperandTerm,
    pub fields: Vec<String>,
    pub position: TextPosition,
}

#[derive(Debug, PartialEq)]
pub(crate) enum OperandTerm {
    Dot,
    Nil,
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(String),
    Variable(String),
    Function(String),
    Pipeline(ActionPipeline),
}

/// The main template of a text and those that it defines.
#[derive(Debug, PartialEq)]
pub(crate) struct SyntaxTree {
    pub main: NodeBlock,
    pub defined: HashMap<String, NodeBlock>,
}

/// Parses a text. `variables` are predeclared in the main template. Errors begin with the position.
pub(crate) fn parse(text: &str, variables: &[&str], is_function: fn(&str) -> bool) -> Result<SyntaxTree, String> {
    parse_tree(text, variables, is_function).map_err(|(position, why)| format!("{position}: {why}"))
}

fn parse_tree(text: &str, variables: &[&str], is_function: fn(&str) -> bool) -> Result<SyntaxTree, SyntaxError> {
    let variables = variables.iter().map(|name| (*name).to_owned()).collect();
    let items = lexer::tokenize(text)?;
    let defined = HashMap::new();
    let mut parser = TemplateParser {
        items,
        at: 0,
        position: TextPosition::START,
        variables,
        nesting: 0,
        loops: 0,
        defined,
        is_function,
    };
    let (main, end) = parser.block(true)?;
    match end {
        BlockEnd::Text => Ok(SyntaxTree { main, defined: parser.defined }),
        BlockEnd::End => parser.error("unexpected {{end}}"),
        BlockEnd::Else => parser.error("unexpected {{else}}"),
    }
}

#[derive(Debug, PartialEq)]
enum BlockEnd {
    Text,
    End,
    /// `{{else` was read, the rest of the action was not.
    Else,
}

struct TemplateParser {
    items: Vec<PlacedToken>,
    /// The index of the next token.
    at: usize,
    /// The position of the last token that was read.
    position: TextPosition,
    /// Variables in scope, the innermost last.
    variables: Vec<String>,
    nesting: usize,
    /// The number of enclosing `range` blocks.
    loops: usize,
    is_function: fn(&str) -> bool,
    defined: HashMap<String, NodeBlock>,
}

impl TemplateParser {
    fn next(&mut self) -> TemplateToken {
        let Some(item) = self.items.get_mut(self.at) else { return TemplateToken::End };
        self.at += 1;
        self.position = item.position;
        std::mem::replace(&mut item.token, TemplateToken::End)
    }

    fn peek(&self) -> &TemplateToken {
        self.items.get(self.at).map_or(&TemplateToken::End, |item| &item.token)
    }

    fn error<T>(&self, why: impl Into<String>) -> Result<T, SyntaxError> {
        Err((self.position, why.into()))
    }

    fn expect(&mut self, token: &TemplateToken, context: &str) -> Result<(), SyntaxError> {
        let next = self.next();
        match next == *token {
            true => Ok(()),
            false if next == TemplateToken::End => self.error(format!("unclosed action in {context}")),
            false => self.error(format!("unexpected {} in {context}", next.show())),
        }
    }

    fn nest<T>(&mut self, parse: impl FnOnce(&mut TemplateParser) -> Result<T, SyntaxError>) -> Result<T, SyntaxError> {
        if self.nesting == MAX_NESTING {
            return self.error(format!("blocks and parentheses nest deeper than {MAX_NESTING}"));
        }
        self.nesting += 1;
        let parsed = parse(self)?;
        self.nesting -= 1;
        Ok(parsed)
    }

    /// Parses nodes up to the end of their block. `is_top` allows definitions.
    fn block(&mut self, is_top: bool) -> Result<(NodeBlock, BlockEnd), SyntaxError> {
        let mut nodes = NodeBlock::new();
        loop {
            match self.next() {
                TemplateToken::Text(text) => {
                    nodes.push(SyntaxNode::Text(text));
                    continue;
                }
                TemplateToken::End => return Ok((nodes, BlockEnd::Text)),
                // The only other token outside of actions is `Open`.
                _ => {}
            }
            let word = if let TemplateToken::Word(word) = self.peek() { word.clone() } else { String::new() };
            match word.as_str() {
                "end" => {
                    self.next();
                    self.expect(&TemplateToken::Close, "end")?;
                    return Ok((nodes, BlockEnd::End));
                }
                "else" => {
                    self.next();
                    return Ok((nodes, BlockEnd::Else));
                }
                "define" if is_top => self.nest(TemplateParser::define)?,
                _ => nodes.push(self.nest(|parser| parser.node(&word))?),
            }
        }
    }

    fn node(&mut self, word: &str) -> Result<SyntaxNode, SyntaxError> {
        match word {
            "if" | "with" => self.choice(word),
            "range" => self.range(),
            "template" => self.template(),
            "block" => self.defined_here(),
            "break" | "continue" => {
                self.next();
                if self.loops == 0 {
                    return self.error(format!("{{{{{word}}}}} outside {{{{range}}}}"));
                }
                self.expect(&TemplateToken::Close, word)?;
                Ok(if word == "break" { SyntaxNode::Break } else { SyntaxNode::Continue })
            }
            "define" => {
                self.next();
                self.error("unexpected {{define}}: templates are defined outside of other blocks")
            }
            _ => self.action(),
        }
    }

    fn action(&mut self) -> Result<SyntaxNode, SyntaxError> {
        let pipe = self.pipe("command", 1)?;
        self.expect(&TemplateToken::Close, "command")?;
        Ok(SyntaxNode::Action(pipe))
    }

    /// `{{if pipe}} … {{else if pipe}} … {{else}} … {{end}}`
    fn choice(&mut self, word: &str) -> Result<SyntaxNode, SyntaxError> {
        self.next();
        let scope = self.variables.len();
        let mut arms = Vec::new();
        let otherwise = loop {
            let pipe = self.pipe(word, 1)?;
            self.expect(&TemplateToken::Close, word)?;
            let inner = self.variables.len();
            let (body, end) = self.block(false)?;
            self.variables.truncate(inner);
            arms.push((pipe, body));
            match end {
                BlockEnd::End => break NodeBlock::new(),
                BlockEnd::Text => {
                    return self.error(format!("unexpected end of the text: {{{{{word}}}}} has no {{{{end}}}}"));
                }
                BlockEnd::Else if *self.peek() == TemplateToken::Word(word.to_owned()) => drop(self.next()),
                BlockEnd::Else => break self.last_block(word)?,
            }
        };
        self.variables.truncate(scope);
        Ok(SyntaxNode::Choice { is_with: word == "with", arms, otherwise })
    }

    /// What follows `{{else`.
    fn last_block(&mut self, word: &str) -> Result<NodeBlock, SyntaxError> {
        self.expect(&TemplateToken::Close, "else")?;
        let scope = self.variables.len();
        let (block, end) = self.block(false)?;
        self.variables.truncate(scope);
        match end {
            BlockEnd::End => Ok(block),
            _ => self.error(format!("expected {{{{end}}}} of {{{{{word}}}}}")),
        }
    }

    fn range(&mut self) -> Result<SyntaxNode, SyntaxError> {
        self.next();
        let scope = self.variables.len();
        let pipe = self.pipe("range", 2)?;
        self.expect(&TemplateToken::Close, "range")?;
        let inner = self.variables.len();
        self.loops += 1;
        let (body, end) = self.block(false)?;
        self.loops -= 1;
        self.variables.truncate(inner);
        let otherwise = match end {
            BlockEnd::End => NodeBlock::new(),
            BlockEnd::Else => self.last_block("range")?,
            BlockEnd::Text => return self.error("unexpected end of the text: {{range}} has no {{end}}"),
        };
        self.variables.truncate(scope);
        Ok(SyntaxNode::Range { pipe, body, otherwise })
    }

    /// Skips the keyword and reads the name of a template.
    fn name(&mut self, context: &str) -> Result<String, SyntaxError> {
        self.next();
        match self.next() {
            TemplateToken::Quoted(name) => Ok(name),
            other => self.error(format!("unexpected {} in {context}: its name is a quoted string", other.show())),
        }
    }

    fn template(&mut self) -> Result<SyntaxNode, SyntaxError> {
        let name = self.name("template")?;
        let position = self.position;
        let pipe = if *self.peek() == TemplateToken::Close { None } else { Some(self.pipe("template", 1)?) };
        self.expect(&TemplateToken::Close, "template")?;
        Ok(SyntaxNode::Template { name, pipe, position })
    }

    /// `{{block "name" pipe}} … {{end}}`: defines a template and calls it.
    fn defined_here(&mut self) -> Result<SyntaxNode, SyntaxError> {
        let name = self.name("block")?;
        let position = self.position;
        let pipe = self.pipe("block", 1)?;
        self.expect(&TemplateToken::Close, "block")?;
        self.definition(name.clone())?;
        Ok(SyntaxNode::Template { name, pipe: Some(pipe), position })
    }

    fn define(&mut self) -> Result<(), SyntaxError> {
        let name = self.name("define")?;
        self.expect(&TemplateToken::Close, "define")?;
        self.definition(name)
    }

    /// Parses the body of a template, which cannot use the variables around it.
    fn definition(&mut self, name: String) -> Result<(), SyntaxError> {
        let variables = std::mem::take(&mut self.variables);
        let loops = std::mem::take(&mut self.loops);
        let (body, end) = self.block(false)?;
        (self.variables, self.loops) = (variables, loops);
        if end != BlockEnd::End {
            return self.error(format!("expected {{{{end}}}} of the template {name:?}"));
        }
        match self.defined.insert(name.clone(), body) {
            Some(before) if !before.is_empty() => self.error(format!("the template {name:?} is defined twice")),
            _ => Ok(()),
        }
    }

    /// `most` is the number of variables that it may set.
    fn pipe(&mut self, context: &str, most: usize) -> Result<ActionPipeline, SyntaxError> {
        self.nest(|parser| {
            let (variables, declares) = parser.assignment(most)?;
            let position = parser.items.get(parser.at).map_or(parser.position, |item| item.position);
            let mut commands = vec![parser.command(context)?];
            while *parser.peek() == TemplateToken::Pipe {
                parser.next();
                let command = parser.command(context)?;
                if matches!(
                    command[0].term,
                    OperandTerm::Nil
                        | OperandTerm::Bool(_)
                        | OperandTerm::Int(_)
                        | OperandTerm::Float(_)
                        | OperandTerm::Text(_)
                        | OperandTerm::Dot
                ) && command[0].fields.is_empty()
                {
                    return parser
                        .error(format!("non executable command in stage {} of the pipeline", commands.len() + 1));
                }
                commands.push(command);
            }
            if declares {
                parser.variables.extend(variables.iter().cloned());
            }
            if parser.variables.len() > MAX_VARIABLES {
                return parser.error(format!("more than {MAX_VARIABLES} variables are declared"));
            }
            Ok(ActionPipeline { position, variables, declares, commands })
        })
    }

    /// `$a :=`, `$a =`, and for `range` `$a, $b :=`.
    fn assignment(&mut self, most: usize) -> Result<(Vec<String>, bool), SyntaxError> {
        let mut names = Vec::new();
        for pair in self.items[self.at..].chunks(2).take(most) {
            let [PlacedToken { token: TemplateToken::Variable(name), .. }, after] = pair else { break };
            names.push(name.clone());
            let declares = match after.token {
                TemplateToken::Declare => true,
                TemplateToken::Assign => false,
                TemplateToken::Comma => continue,
                _ => break,
            };
            self.at += 2 * names.len();
            self.position = after.position;
            if let Some(unknown) = names.iter().find(|name| !declares && !self.variables.contains(name)) {
                return self.error(format!("undefined variable \"${unknown}\""));
            }
            return Ok((names, declares));
        }
        Ok((Vec::new(), false))
    }

    fn command(&mut self, context: &str) -> Result<Vec<CommandOperand>, SyntaxError> {
        let mut operands = Vec::new();
        while !matches!(self.peek(), TemplateToken::Pipe | TemplateToken::Close | TemplateToken::RightParen) {
            operands.push(self.operand(context)?);
        }
        // Most commands have one operand, and the spare capacity would triple the size of a template.
        operands.shrink_to_fit();
        match operands.is_empty() {
            true => self.error(format!("missing value for {context}")),
            false => Ok(operands),
        }
    }

    fn operand(&mut self, context: &str) -> Result<CommandOperand, SyntaxError> {
        let token = self.next();
        let mut fields = Vec::new();
        let position = self.position;
        let term = match token {
            TemplateToken::Dot => OperandTerm::Dot,
            TemplateToken::Field(name) => {
                fields.push(name);
                OperandTerm::Dot
            }
            TemplateToken::Variable(name) if name.is_empty() || self.variables.contains(&name) => {
                OperandTerm::Variable(name)
            }
            TemplateToken::Variable(name) => return self.error(format!("undefined variable \"${name}\"")),
            TemplateToken::Quoted(text) => OperandTerm::Text(text),
            TemplateToken::Int(value) => OperandTerm::Int(value),
            TemplateToken::Float(value) => OperandTerm::Float(value),
            TemplateToken::Word(word) => match word.as_str() {
                "true" | "false" => OperandTerm::Bool(word == "true"),
                "nil" => OperandTerm::Nil,
                _ if (self.is_function)(&word) => OperandTerm::Function(word),
                _ => return self.error(format!("function {word:?} not defined")),
            },
            TemplateToken::LeftParen => {
                let pipe = self.pipe("parenthesized pipeline", 1)?;
                self.expect(&TemplateToken::RightParen, "parenthesized pipeline")?;
                OperandTerm::Pipeline(pipe)
            }
            TemplateToken::End => return self.error(format!("unclosed action in {context}")),
            other => return self.error(format!("unexpected {} in {context}", other.show())),
        };
        while let Some(PlacedToken { token: TemplateToken::Field(name), is_joined: true, .. }) = self.items.get(self.at)
        {
            fields.push(name.clone());
            self.next();
        }
        Ok(CommandOperand { term, fields, position })
    }
}
