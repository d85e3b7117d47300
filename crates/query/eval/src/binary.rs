//! Binary operators between numbers, between a vector and a number, and between two vectors.

pub mod cell;
pub mod set_operators;
pub mod vector_join;

pub use cell::{OwnedCell, apply_operator};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BinaryOperator {
    Add,
    Sub,
    Mul,
    Div,
    Mod,
    Pow,
    Atan2,
    Equal,
    NotEqual,
    Less,
    LessEqual,
    Greater,
    GreaterEqual,
    And,
    Or,
    Unless,
    /// `</`: removes the observations above a value from a histogram.
    TrimUpper,
    /// `>/`: removes the observations below a value from a histogram.
    TrimLower,
}

/// The precedence of `^`, which is the highest.
pub const POWER_PRECEDENCE: u8 = 6;

impl BinaryOperator {
    /// Returns the operator with this symbol, and its precedence.
    pub fn parse(symbol: &str) -> Option<(BinaryOperator, u8)> {
        Some(match symbol {
            "or" => (BinaryOperator::Or, 1),
            "and" => (BinaryOperator::And, 2),
            "unless" => (BinaryOperator::Unless, 2),
            "==" => (BinaryOperator::Equal, 3),
            "!=" => (BinaryOperator::NotEqual, 3),
            "<" => (BinaryOperator::Less, 3),
            "<=" => (BinaryOperator::LessEqual, 3),
            ">" => (BinaryOperator::Greater, 3),
            ">=" => (BinaryOperator::GreaterEqual, 3),
            "+" => (BinaryOperator::Add, 4),
            "-" => (BinaryOperator::Sub, 4),
            "*" => (BinaryOperator::Mul, 5),
            "/" => (BinaryOperator::Div, 5),
            "%" => (BinaryOperator::Mod, 5),
            "atan2" => (BinaryOperator::Atan2, 5),
            "</" => (BinaryOperator::TrimUpper, 5),
            ">/" => (BinaryOperator::TrimLower, 5),
            "^" => (BinaryOperator::Pow, POWER_PRECEDENCE),
            _ => return None,
        })
    }

    pub fn symbol(self) -> &'static str {
        match self {
            BinaryOperator::Add => "+",
            BinaryOperator::Sub => "-",
            BinaryOperator::Mul => "*",
            BinaryOperator::Div => "/",
            BinaryOperator::Mod => "%",
            BinaryOperator::Pow => "^",
            BinaryOperator::Atan2 => "atan2",
            BinaryOperator::Equal => "==",
            BinaryOperator::NotEqual => "!=",
            BinaryOperator::Less => "<",
            BinaryOperator::LessEqual => "<=",
            BinaryOperator::Greater => ">",
            BinaryOperator::GreaterEqual => ">=",
            BinaryOperator::And => "and",
            BinaryOperator::Or => "or",
            BinaryOperator::Unless => "unless",
            BinaryOperator::TrimUpper => "</",
            BinaryOperator::TrimLower => ">/",
        }
    }

    pub fn is_comparison(self) -> bool {
        matches!(
            self,
            BinaryOperator::Equal
                | BinaryOperator::NotEqual
                | BinaryOperator::Less
                | BinaryOperator::LessEqual
                | BinaryOperator::Greater
                | BinaryOperator::GreaterEqual
        )
    }

    pub fn is_set_operator(self) -> bool {
        matches!(self, BinaryOperator::And | BinaryOperator::Or | BinaryOperator::Unless)
    }

    /// Whether the result is a new value, so that the metric name no longer applies.
    pub fn drops_name(self) -> bool {
        matches!(
            self,
            BinaryOperator::Add
                | BinaryOperator::Sub
                | BinaryOperator::Mul
                | BinaryOperator::Div
                | BinaryOperator::Mod
                | BinaryOperator::Pow
                | BinaryOperator::Atan2
        )
    }

    /// Applies the operator to two numbers. Comparisons return 1 or 0.
    #[inline]
    pub fn apply_to_floats(self, a: f64, b: f64) -> f64 {
        let truth = |t: bool| if t { 1.0 } else { 0.0 };
        match self {
            BinaryOperator::Add => a + b,
            BinaryOperator::Sub => a - b,
            BinaryOperator::Mul => a * b,
            BinaryOperator::Div => a / b,
            BinaryOperator::Mod => a % b,
            BinaryOperator::Pow => a.powf(b),
            BinaryOperator::Atan2 => a.atan2(b),
            BinaryOperator::Equal => truth(a == b),
            BinaryOperator::NotEqual => truth(a != b),
            BinaryOperator::Less => truth(a < b),
            BinaryOperator::LessEqual => truth(a <= b),
            BinaryOperator::Greater => truth(a > b),
            BinaryOperator::GreaterEqual => truth(a >= b),
            BinaryOperator::And
            | BinaryOperator::Or
            | BinaryOperator::Unless
            | BinaryOperator::TrimUpper
            | BinaryOperator::TrimLower => f64::NAN,
        }
    }
}

/// How many series of each side may match each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum MatchCardinality {
    #[default]
    OneToOne,
    /// `group_left`: many on the left.
    ManyToOne,
    /// `group_right`: many on the right.
    OneToMany,
    /// Set operators.
    ManyToMany,
}

impl MatchCardinality {
    /// Returns the modifier that a query has for it, if it needs one.
    pub fn group_keyword(self) -> Option<&'static str> {
        match self {
            MatchCardinality::ManyToOne => Some("group_left"),
            MatchCardinality::OneToMany => Some("group_right"),
            MatchCardinality::OneToOne | MatchCardinality::ManyToMany => None,
        }
    }
}

/// How the series of two vectors are matched.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct VectorMatching {
    pub cardinality: MatchCardinality,
    /// `on (labels)`; otherwise `ignoring (labels)`.
    pub on: bool,
    pub labels: Vec<String>,
    /// Labels that are copied from the "one" side to the result: `group_left (include)`.
    pub include: Vec<String>,
    /// The value for missing series of the left side. With `group_right` it applies to the right side, as in
    /// Prometheus.
    pub fill_left: Option<f64>,
    pub fill_right: Option<f64>,
}

#[cfg(test)]
mod tests;
