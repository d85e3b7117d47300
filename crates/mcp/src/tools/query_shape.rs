//! What the text of a query says about how to show its series.

use crate::arguments::SECOND_NANOS;
use logql::ast::MetricExpr;
use promql::ast::{ExprKind, PromqlExpr};

#[derive(Clone, Copy, Default)]
pub enum RankingOrder {
    #[default]
    HighestFirst,
    LowestFirst,
    AsReturned,
}

impl RankingOrder {
    pub fn describe(self) -> &'static str {
        match self {
            RankingOrder::HighestFirst => "highest first",
            RankingOrder::LowestFirst => "lowest first",
            RankingOrder::AsReturned => "by label",
        }
    }
}

#[derive(Default)]
pub struct QueryShape {
    /// Of the outermost function that implies one.
    pub order: Option<RankingOrder>,
    /// Such as 300 for `[5m]`.
    pub windows_seconds: Vec<u64>,
}

impl QueryShape {
    pub fn read_logql(&mut self, expr: &MetricExpr) {
        match expr {
            MetricExpr::Literal(_) | MetricExpr::Vector(_) => {}
            MetricExpr::Range(range) => self.windows_seconds.push((range.range / SECOND_NANOS).unsigned_abs()),
            MetricExpr::LabelReplace(replace) => self.read_logql(&replace.inner),
            MetricExpr::Aggregation(aggregation) => {
                self.read_function(aggregation.op.name());
                self.read_logql(&aggregation.inner);
            }
            MetricExpr::Binary(binary) => {
                self.read_logql(&binary.left);
                self.read_logql(&binary.right);
            }
        }
    }

    pub fn read_promql(&mut self, expr: &PromqlExpr) {
        match &expr.kind {
            ExprKind::Range(_, window) => self.add_window(window.constant_seconds()),
            // Windows within a subquery follow its own step.
            ExprKind::Subquery(subquery) => return self.add_window(subquery.range.constant_seconds()),
            ExprKind::Call { function, .. } => self.read_function(function.name),
            ExprKind::Aggregate { op, .. } => self.read_function(op.name()),
            _ => {}
        }
        for child in expr.children() {
            self.read_promql(child);
        }
    }

    fn add_window(&mut self, seconds: Option<f64>) {
        if let Some(seconds) = seconds {
            self.windows_seconds.push(seconds as u64);
        }
    }

    fn read_function(&mut self, name: &str) {
        let order = match name {
            "sort" | "bottomk" => RankingOrder::LowestFirst,
            "sort_desc" | "topk" | "approx_topk" => RankingOrder::HighestFirst,
            "sort_by_label" | "sort_by_label_desc" => RankingOrder::AsReturned,
            _ => return,
        };
        self.order.get_or_insert(order);
    }
}
