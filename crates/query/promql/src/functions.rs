//! The functions of the language, applied to one value or one window of samples. They are independent of steps, series
//! and queries.

pub mod classic;
pub mod dates;
pub mod extended;
pub mod math;
pub mod over_time;
pub mod rate;
pub mod regression;
pub mod sliding;
pub mod window;
pub mod window_fold;
