//! Linear regression for `deriv` and `predict_linear`, and double exponential smoothing.

use eval::number::KahanSum;

/// Fits a line to the samples. Returns its slope per second and its value at `origin` (milliseconds).
pub fn fit_line(times: &[i64], values: &[f64], origin: i64) -> (f64, f64) {
    let first = values[0];
    if values.iter().all(|v| *v == first) {
        return if first.is_infinite() { (f64::NAN, f64::NAN) } else { (0.0, first) };
    }
    let n = values.len() as f64;
    let mut x_sum = KahanSum::default();
    let mut y_sum = KahanSum::default();
    let mut xy_sum = KahanSum::default();
    let mut xx_sum = KahanSum::default();
    for (time, y) in times.iter().zip(values) {
        let x = (time - origin) as f64 / 1000.0;
        x_sum.add(x);
        y_sum.add(*y);
        xy_sum.add(x * y);
        xx_sum.add(x * x);
    }
    let x = x_sum.value();
    let y = y_sum.value();
    let covariance = xy_sum.value() - x * y / n;
    let variance = xx_sum.value() - x * x / n;
    let slope = covariance / variance;
    (slope, y / n - slope * x / n)
}

/// Holt's linear method. Returns the smoothed value after the last sample. Both factors must be between 0 and 1, and
/// there must be at least two values.
pub fn smooth_exponentially(values: &[f64], smoothing: f64, trend: f64) -> f64 {
    let mut before = 0.0;
    let mut level = values[0];
    let mut slope = values[1] - values[0];
    for (at, value) in values.iter().enumerate().skip(1) {
        if at > 1 {
            slope = trend * (level - before) + (1.0 - trend) * slope;
        }
        let next = smoothing * value + (1.0 - smoothing) * (level + slope);
        (before, level) = (level, next);
    }
    level
}
