//! The names that renamed metrics had before. Both names are served, so existing dashboards and alerts keep working.

/// Pairs of a metric's name and its old name, sorted.
pub const OLD_METRIC_NAMES: &[(&str, &str)] = &[
    ("ouro_compactor_deleted_orphan_bytes_total", "ouro_compactor_swept_bytes_total"),
    ("ouro_compactor_deleted_orphans_total", "ouro_compactor_swept_objects_total"),
    ("ouro_compactor_janitor_lease_held", "ouro_compactor_leads"),
    ("ouro_compactor_repaired_blocks_total", "ouro_compactor_mended_blocks_total"),
    ("ouro_object_store_retries_skipped_total", "ouro_object_store_not_repeated_total"),
    ("ouro_object_store_retries_total", "ouro_object_store_repeats_total"),
    ("ouro_object_store_unreachable", "ouro_object_store_away"),
    ("ouro_push_decompressed_bytes_total", "ouro_push_inflated_bytes_total"),
    ("ouro_querier_disk_cache_enabled", "ouro_querier_disk_cache_on"),
    ("ouro_querier_head_pushdowns_total", "ouro_querier_folded_total"),
    ("ouro_querier_peer_tasks_failed_total", "ouro_querier_slices_failed_total"),
    ("ouro_querier_peer_tasks_sent_total", "ouro_querier_slices_asked_total"),
    ("ouro_querier_peer_tasks_served_total", "ouro_querier_slices_given_total"),
    ("ouro_querier_ranges_served_total", "ouro_querier_ranges_given_total"),
    ("ouro_querier_result_day_hits_total", "ouro_querier_result_days_found_total"),
    ("ouro_querier_result_row_group_hits_total", "ouro_querier_result_row_groups_found_total"),
    ("ouro_rule_state_save_failures_total", "ouro_rule_notes_failed_total"),
    ("ouro_tls_remaining_seconds", "ouro_tls_left_seconds"),
];

pub(crate) fn old_name(name: &str) -> Option<&'static str> {
    let at = OLD_METRIC_NAMES.binary_search_by_key(&name, |(current, _)| current).ok()?;
    Some(OLD_METRIC_NAMES[at].1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_old_name_is_found() {
        for (name, old) in OLD_METRIC_NAMES {
            assert_eq!(old_name(name), Some(*old));
        }
    }
}
