//! What is known about a template before it runs.

use crate::tree::{ActionPipeline, CommandOperand, GoTemplate, OperandTerm, SyntaxNode};

/// A part of a template that only concatenates text and fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlainPart {
    Text(String),
    Field(String),
    /// A function without arguments.
    Call(&'static str),
}

impl GoTemplate {
    /// Returns the parts of a template that only concatenates text and fields, such as `{{.name}}: {{.value}}`.
    pub fn plain_parts(&self) -> Option<Vec<PlainPart>> {
        self.main.iter().map(plain_part).collect()
    }

    /// Returns the text of a template without actions.
    pub fn as_literal(&self) -> Option<&str> {
        match self.main.as_slice() {
            [] => Some(""),
            [SyntaxNode::Text(text)] => Some(text),
            _ => None,
        }
    }

    /// Returns the names of all fields of the data that the template can read; `None` if it may read any field.
    pub fn required_fields(&self) -> Option<Vec<String>> {
        let mut fields = Vec::new();
        collect_block_fields(&self.main, &mut fields).then_some(fields)
    }
}

fn plain_part(node: &SyntaxNode) -> Option<PlainPart> {
    match node {
        SyntaxNode::Text(text) => Some(PlainPart::Text(text.clone())),
        SyntaxNode::Action(pipe) if pipe.variables.is_empty() => {
            let [command] = pipe.commands.as_slice() else { return None };
            let [CommandOperand { term, fields, .. }] = command.as_slice() else { return None };
            match (term, fields.as_slice()) {
                (OperandTerm::Dot, [name]) => Some(PlainPart::Field(name.clone())),
                (OperandTerm::Function(function), []) => Some(PlainPart::Call(function.signature.0)),
                _ => None,
            }
        }
        _ => None,
    }
}

/// Returns false if the nodes may read any field.
fn collect_block_fields(nodes: &[SyntaxNode], fields: &mut Vec<String>) -> bool {
    nodes.iter().all(|node| match node {
        SyntaxNode::Text(_) | SyntaxNode::Break | SyntaxNode::Continue => true,
        SyntaxNode::Action(pipe) => collect_pipe_fields(pipe, fields),
        SyntaxNode::Choice { is_with: false, arms, otherwise } => {
            arms.iter().all(|(pipe, body)| collect_pipe_fields(pipe, fields) && collect_block_fields(body, fields))
                && collect_block_fields(otherwise, fields)
        }
        // The dot has another meaning within these blocks. Returning false is always correct.
        SyntaxNode::Choice { is_with: true, .. } | SyntaxNode::Range { .. } => false,
        // A called template sees only its argument.
        SyntaxNode::Template { pipe, .. } => pipe.as_ref().is_none_or(|pipe| collect_pipe_fields(pipe, fields)),
    })
}

fn collect_pipe_fields(pipe: &ActionPipeline, fields: &mut Vec<String>) -> bool {
    pipe.commands.iter().flatten().all(|operand| match (&operand.term, operand.fields.first()) {
        (OperandTerm::Dot, Some(name)) => {
            fields.push(name.clone());
            true
        }
        (OperandTerm::Dot | OperandTerm::Root | OperandTerm::Variable(_), _) => false,
        (OperandTerm::Pipeline(inner), _) => collect_pipe_fields(inner, fields),
        _ => true,
    })
}
