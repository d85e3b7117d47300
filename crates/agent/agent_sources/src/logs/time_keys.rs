//! The keys that say where the time of a line is. They work like the options of `ouro push`.

use agent_core::config::ConfigValue;
use wire::lines::LineOptions;

pub const TIME_KEYS: [&str; 4] = ["times", "time_field", "time_format", "timezone"];

pub fn read_line_options(section: &ConfigValue<'_>, keys: &[&str], options: &mut LineOptions) {
    for key in keys {
        section.get(key).convert(|value| options.set(key, value));
    }
}
