//! Parses Alloy's syntax. Expressions are evaluated at once, except for references to components.

use super::files::AlloyFiles;
use super::functions::AlloyEnvironment;
use super::lexer::{AlloyToken, is_block_label, tokenize};
use super::operators::{BINARY_OPERATORS, INDEX};
use super::report::{AlloyResult, fail};
use super::value::{AlloyContent, AlloyValue};

const MAX_DEPTH: usize = 32;
/// Of one block or object. Keys are found by a linear search.
pub const MAX_KEYS: usize = 256;

pub struct AlloyBlock {
    pub name: String,
    pub label: Option<String>,
    pub line: u32,
    /// An object.
    pub attributes: AlloyValue,
    pub blocks: Vec<AlloyBlock>,
}

impl AlloyBlock {
    /// The name by which other components refer to it.
    pub fn id(&self) -> String {
        self.label.as_ref().map_or(self.name.clone(), |label| format!("{}.{label}", self.name))
    }
}

struct AlloyParser<'t> {
    tokens: Vec<(AlloyToken<'t>, u32)>,
    next: usize,
    environment: &'t AlloyEnvironment<'t>,
}

pub fn parse(files: &AlloyFiles, environment: &AlloyEnvironment<'_>) -> AlloyResult<Vec<AlloyBlock>> {
    let mut blocks = Vec::new();
    for file in files.all() {
        let mut parser = AlloyParser { tokens: tokenize(&file.text, file.first_line)?, next: 0, environment };
        while *parser.peek() != AlloyToken::End {
            let name = parser.read_name("a component")?;
            blocks.push(parser.read_block(name, 0)?);
        }
    }
    Ok(blocks)
}

impl<'t> AlloyParser<'t> {
    fn read_block(&mut self, name: &str, depth: usize) -> AlloyResult<AlloyBlock> {
        self.check_depth(depth)?;
        let line = self.line();
        let label = self.accept_text();
        if !label.as_deref().is_none_or(is_block_label) {
            return fail(line, "the label of a block has only letters, digits and `_`");
        }
        self.expect('{')?;

        let mut block =
            AlloyBlock { name: name.to_owned(), label, line, attributes: AlloyValue::object(line), blocks: Vec::new() };
        while !self.accept('}') {
            let name = self.read_name("an attribute, a block or '}'")?;
            if self.accept('=') {
                self.read_entry(&mut block.attributes, name, depth)?;
            } else {
                block.blocks.push(self.read_block(name, depth + 1)?);
            }
        }
        Ok(block)
    }

    fn read_entry(&mut self, object: &mut AlloyValue, key: &str, depth: usize) -> AlloyResult<()> {
        if object.get(key).is_some() {
            return fail(self.line(), format!("{key} is set twice"));
        }
        if object.entries().len() == MAX_KEYS {
            return fail(self.line(), format!("a block or object has more than {MAX_KEYS} keys"));
        }
        object.set(key, self.read_expression(depth + 1)?);
        Ok(())
    }

    fn read_expression(&mut self, depth: usize) -> AlloyResult<AlloyValue> {
        self.read_operations(0, depth)
    }

    fn read_operations(&mut self, min_precedence: u8, depth: usize) -> AlloyResult<AlloyValue> {
        let mut left = self.read_operand(depth)?;
        while let Some((operator, precedence)) = self.peek_operator()
            && precedence >= min_precedence
        {
            self.next += operator.len();
            // Only powers are grouped from the right.
            let right = self.read_operations(precedence + u8::from(operator != "^"), depth + 1)?;
            left = self.apply(operator, vec![left, right]);
        }
        Ok(left)
    }

    fn peek_operator(&self) -> Option<(&'static str, u8)> {
        let rest = &self.tokens[self.next..];
        BINARY_OPERATORS.into_iter().find(|(operator, _)| {
            operator.chars().zip(rest).all(|(symbol, (token, _))| *token == AlloyToken::Symbol(symbol))
        })
    }

    fn read_operand(&mut self, depth: usize) -> AlloyResult<AlloyValue> {
        self.check_depth(depth)?;
        for (symbol, operator) in [('-', "-"), ('!', "!")] {
            if self.accept(symbol) {
                let operand = self.read_operand(depth + 1)?;
                return Ok(self.apply(operator, vec![operand]));
            }
        }

        let mut value = self.read_term(depth)?;
        loop {
            if self.accept('[') {
                let index = self.read_expression(depth + 1)?;
                self.expect(']')?;
                value = self.apply(INDEX, vec![value, index]);
            } else if self.accept('.') {
                for field in self.read_name("a field")?.split('.') {
                    value = self.apply(INDEX, vec![value, AlloyValue::new(self.line(), field)]);
                }
            } else {
                return Ok(value);
            }
        }
    }

    fn apply(&self, operator: &str, operands: Vec<AlloyValue>) -> AlloyValue {
        let line = operands[0].line;
        AlloyValue::new(line, self.environment.call(operator, operands, line))
    }

    fn read_term(&mut self, depth: usize) -> AlloyResult<AlloyValue> {
        let (token, line) = self.tokens[self.next].clone();
        self.next += 1;
        let content = match token {
            AlloyToken::Text(text) => AlloyContent::Text(text),
            AlloyToken::Number(number) => AlloyContent::Number(number),
            AlloyToken::Name(name) if self.accept('(') => {
                self.environment.call(name, self.read_list(')', depth)?, line)
            }
            AlloyToken::Name(name) => self.environment.look_up(name),
            AlloyToken::Symbol('[') => AlloyContent::List(self.read_list(']', depth)?),
            AlloyToken::Symbol('{') => self.read_object(depth)?.content,
            AlloyToken::Symbol('(') => {
                let inner = self.read_expression(depth + 1)?;
                self.expect(')')?;
                inner.content
            }
            _ => {
                self.next -= 1;
                return self.unexpected("a value");
            }
        };
        Ok(AlloyValue { line, content })
    }

    fn read_list(&mut self, end: char, depth: usize) -> AlloyResult<Vec<AlloyValue>> {
        let mut items = Vec::new();
        while !self.accept(end) {
            items.push(self.read_expression(depth + 1)?);
            self.expect_comma_or(end)?;
        }
        Ok(items)
    }

    fn read_object(&mut self, depth: usize) -> AlloyResult<AlloyValue> {
        let mut object = AlloyValue::object(self.line());
        while !self.accept('}') {
            let key = match self.accept_text() {
                Some(key) => key,
                None => self.read_name("a key")?.to_owned(),
            };
            self.expect('=')?;
            if let Some(earlier) = object.take(&key) {
                self.environment.report.warn(earlier.line, format!("{key} is set twice; as in Alloy, the last counts"));
            }
            self.read_entry(&mut object, &key, depth)?;
            self.expect_comma_or('}')?;
        }
        Ok(object)
    }

    fn read_name(&mut self, expected: &str) -> AlloyResult<&'t str> {
        let AlloyToken::Name(name) = *self.peek() else { return self.unexpected(expected) };
        self.next += 1;
        Ok(name)
    }

    fn accept_text(&mut self) -> Option<String> {
        let AlloyToken::Text(text) = self.peek().clone() else { return None };
        self.next += 1;
        Some(text)
    }

    fn accept(&mut self, symbol: char) -> bool {
        let is_next = *self.peek() == AlloyToken::Symbol(symbol);
        self.next += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, symbol: char) -> AlloyResult<()> {
        if self.accept(symbol) { Ok(()) } else { self.unexpected(&format!("{symbol:?}")) }
    }

    fn expect_comma_or(&mut self, end: char) -> AlloyResult<()> {
        if *self.peek() == AlloyToken::Symbol(end) { Ok(()) } else { self.expect(',') }
    }

    fn unexpected<T>(&self, expected: &str) -> AlloyResult<T> {
        let found = match self.peek() {
            AlloyToken::Name(name) => (*name).to_owned(),
            AlloyToken::Symbol(symbol) => format!("{symbol:?}"),
            AlloyToken::Text(_) | AlloyToken::Number(_) => "a value".to_owned(),
            AlloyToken::End => "the end of the file".to_owned(),
        };
        fail(self.line(), format!("invalid Alloy syntax: expected {expected}, found {found}"))
    }

    fn check_depth(&self, depth: usize) -> AlloyResult<()> {
        if depth > MAX_DEPTH { fail(self.line(), format!("this is nested more than {MAX_DEPTH} deep")) } else { Ok(()) }
    }

    fn peek(&self) -> &AlloyToken<'t> {
        &self.tokens[self.next].0
    }

    fn line(&self) -> u32 {
        self.tokens[self.next].1
    }
}
