//! What would spoil the notifications of the operator's configuration, although it loads.

use crate::files;
use alerting::notifications::NotificationConfig;
use std::path::Path;
use std::time::Duration;

const TEMPLATE_TRIAL_TIME: Duration = Duration::from_secs(5);

/// Tries the templates of `config`, which was read from `path`, on a sample alert. Sends nothing.
pub fn find_operator_warnings(path: &Path, config: &NotificationConfig) -> Vec<String> {
    let text = files::read_text(path);
    let warnings =
        alerting::notifications::find_config_warnings(config, text.as_deref().unwrap_or_default(), TEMPLATE_TRIAL_TIME);
    warnings.iter().map(|warning| format!("{} (ruler.notifications.file): {warning}", path.display())).collect()
}

pub fn log_operator_warnings(path: &Path, config: &NotificationConfig) {
    for warning in find_operator_warnings(path, config) {
        tracing::warn!(warning, "the notification configuration has a flaw");
    }
}
