//! Evaluates scalar expressions, with one number per step.

use crate::{
    ast::{ExprKind, PromqlExpr},
    engine::PromqlEngine,
    functions::math,
};
use eval::{EvalError, column::StepGrid};

impl PromqlEngine<'_> {
    pub(super) fn evaluate_scalar(&self, expr: &PromqlExpr, grid: StepGrid) -> Result<Vec<f64>, EvalError> {
        let constant = |value: f64| Ok(vec![value; grid.steps]);
        match &expr.kind {
            ExprKind::Number(value) => constant(*value),
            ExprKind::Paren(inner) | ExprKind::Plus(inner) => self.evaluate_scalar(inner, grid),
            ExprKind::Negate(inner) => Ok(self.evaluate_scalar(inner, grid)?.into_iter().map(|v| -v).collect()),
            ExprKind::Binary { op, left, right, .. } => {
                let mut left = self.evaluate_scalar(left, grid)?;
                let right = self.evaluate_scalar(right, grid)?;
                self.budget
                    .steps(0..grid.steps)
                    .for_each(|step| left[step] = op.apply_to_floats(left[step], right[step]));
                Ok(left)
            }
            ExprKind::Call { function, args } => match (function.name, args.as_slice()) {
                ("pi", _) => constant(std::f64::consts::PI),
                ("time", _) => Ok((0..grid.steps).map(|i| grid.time(i) as f64 / 1000.0).collect()),
                ("start", _) => constant(self.query_times.start as f64 / 1000.0),
                ("end", _) => constant(self.query_times.end as f64 / 1000.0),
                ("step", _) => constant(self.query_times.step as f64 / 1000.0),
                ("range", _) => constant((self.query_times.end - self.query_times.start) as f64 / 1000.0),
                ("min_of" | "max_of", [a, b]) => {
                    let pick = if function.name == "min_of" { math::min } else { math::max };
                    let pairs = self.evaluate_scalar(a, grid)?.into_iter().zip(self.evaluate_scalar(b, grid)?);
                    Ok(pairs.map(|(a, b)| pick(a, b)).collect())
                }
                ("scalar", [vector]) => self.single_series_values(vector, grid),
                _ => Err(EvalError::unsupported(format!("function {:?}", function.name))),
            },
            _ => Err(EvalError::execution(format!("a {} where a scalar is needed", expr.value_type().name()))),
        }
    }

    /// Returns the value of a vector with one series, and NaN at steps with none or several.
    fn single_series_values(&self, vector: &PromqlExpr, grid: StepGrid) -> Result<Vec<f64>, EvalError> {
        let mut values = vec![f64::NAN; grid.steps];
        let mut counts = vec![0u32; grid.steps];
        self.stream(vector, grid, &mut |column| {
            for step in self.budget.steps(0..grid.steps) {
                if let Some(value) = column.float(step) {
                    counts[step] += 1;
                    values[step] = if counts[step] == 1 { value } else { f64::NAN };
                }
            }
            Ok(())
        })?;
        Ok(values)
    }
}
