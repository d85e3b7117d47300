//! Linear regression for `deriv` and `predict_linear`, and double exponential smoothing.

use crate::functions::sliding::SampleSummary;
use eval::number::KahanSum;

/// The sums for a least-squares line. Seconds (`x`) and values (`y`) are relative to one of the samples, so large
/// offsets cost no precision and a constant series has a slope of exactly 0.
#[derive(Clone, Copy, Default)]
pub struct LineFit {
    origin_ms: i64,
    origin_value: f64,
    count: f64,
    x: KahanSum,
    y: KahanSum,
    xy: KahanSum,
    xx: KahanSum,
}

impl LineFit {
    /// Returns the slope per second, or NaN if a value is not finite.
    pub fn slope(&self) -> f64 {
        let x = self.x.value();
        let y = self.y.value();
        let covariance = self.xy.value() - x * y / self.count;
        let variance = self.xx.value() - x * x / self.count;
        if y.is_finite() { covariance / variance } else { f64::NAN }
    }

    /// Returns the value of the line `ahead_seconds` after `time_ms`.
    pub fn predict(&self, time_ms: i64, ahead_seconds: f64) -> f64 {
        let from_center = self.seconds_to(time_ms) - self.x.value() / self.count + ahead_seconds;
        self.origin_value + (self.y.value() / self.count + self.slope() * from_center)
    }

    fn seconds_to(&self, time_ms: i64) -> f64 {
        (time_ms - self.origin_ms) as f64 / 1000.0
    }
}

impl SampleSummary for LineFit {
    fn add_sample(&mut self, time_ms: i64, value: f64) {
        if self.count == 0.0 {
            self.origin_ms = time_ms;
            self.origin_value = value;
        }

        let x = self.seconds_to(time_ms);
        let y = value - self.origin_value;
        self.count += 1.0;
        self.x.add(x);
        self.y.add(y);
        self.xy.add(x * y);
        self.xx.add(x * x);
    }

    fn delayed(self, millis: i64) -> LineFit {
        LineFit { origin_ms: self.origin_ms + millis, ..self }
    }

    fn add_summary(&mut self, other: LineFit) {
        if other.count == 0.0 {
            return;
        }
        if self.count == 0.0 {
            *self = other;
            return;
        }

        // Move the other sums to this origin.
        let x_shift = self.seconds_to(other.origin_ms);
        let y_shift = other.origin_value - self.origin_value;
        let x = other.x.value() + other.count * x_shift;
        let y = other.y.value() + other.count * y_shift;
        self.count += other.count;
        self.x.add(x);
        self.y.add(y);
        self.xy.add(other.xy.value() + y_shift * other.x.value() + x_shift * y);
        self.xx.add(other.xx.value() + x_shift * (other.x.value() + x));
    }
}

/// Holt's linear method. Returns the smoothed value after the last sample. Both factors must be between 0 and 1, and
/// there must be at least two values.
pub fn smooth_exponentially(mut values: impl Iterator<Item = f64>, smoothing: f64, trend: f64) -> f64 {
    let mut before = 0.0;
    let mut level = values.next().unwrap_or(f64::NAN);
    let mut slope = 0.0;
    for (at, value) in values.enumerate() {
        slope = if at == 0 { value - level } else { trend * (level - before) + (1.0 - trend) * slope };
        let next = smoothing * value + (1.0 - smoothing) * (level + slope);
        (before, level) = (level, next);
    }
    level
}
