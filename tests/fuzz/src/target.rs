//! What a fuzz target consists of.

pub struct FuzzTarget {
    /// The path of its module, such as `ouro_fuzz::query::promql`.
    pub module: &'static str,
    /// Panics if the input reveals a bug.
    pub run: fn(&[u8]),
    /// Inputs to start from.
    pub seeds: &'static [&'static [u8]],
}

/// Lists modules that have `run` and `SEEDS`.
macro_rules! targets {
    ($($module:ident),*) => {
        &[$(FuzzTarget {
            module: concat!(module_path!(), "::", stringify!($module)),
            run: $module::run,
            seeds: $module::SEEDS,
        }),*]
    };
}
pub(crate) use targets;
