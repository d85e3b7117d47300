//! What series, metadata and exemplars count, and for whom.

use super::*;

fn apply_for(head: &MetricHead, tenant: &TenantId, all: &[SentSeries], metadata: &[MetricMetadata]) {
    let body = encode_body(BodyFormat::PromV1, all, metadata);
    head.apply(1, &header(tenant, BodyFormat::PromV1, &body), &body).expect("applies");
}

fn many_series(count: u32, time: i64) -> Vec<SentSeries> {
    let one = |n| labels(&[("__name__", &format!("m{}", n % 7)), ("path", &format!("{n:0100}"))]);
    (0..count).map(|n| SentSeries::new(&one(n)).float(time, 1.0)).collect()
}

fn tenant_bytes(head: &MetricHead, tenant: &TenantId) -> u64 {
    head.measure_series(Some(tenant)).1[0].1
}

fn flush(head: &MetricHead) {
    head.freeze(1);
    head.drop_frozen(1);
}

#[test]
fn admission_predicts_the_memory_of_new_series() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let tenant = TenantId::anonymous();
    let sent = many_series(1000, 10);
    let body = encode_body(BodyFormat::PromV1, &sent, &[]);
    let predict = || head.admit(&tenant, BodyFormat::PromV1, &body, &AdmissionLimits::default()).expect("admits");
    let predicted = predict().new_series_bytes;
    apply_for(&head, &tenant, &sent, &[]);
    assert!((98..=102).contains(&(predicted * 100 / tenant_bytes(&head, &tenant))), "{predicted}");
    assert_eq!(predict().new_series_bytes, 0);
}

#[test]
fn removed_series_give_their_memory_back_although_a_later_one_stays() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let [flood, small] = [TenantId::anonymous(), TenantId::ouro()];
    // More than one turn of a sweep.
    apply_for(&head, &flood, &many_series(70_000, 10), &[]);
    apply_for(&head, &small, &[SentSeries::new(&up_labels("a")).float(1000, 1.0)], &[]);
    let full_bytes = head.stats().series_bytes;
    assert_eq!(head.remove_idle_series(100), SweepOutcome { removed: 0, held: 70_000 });

    flush(&head);
    assert_eq!(head.remove_idle_series(100), SweepOutcome { removed: 70_000, held: 0 });
    assert_eq!(tenant_bytes(&head, &flood), 0);
    assert!(head.stats().memory_bytes < full_bytes / 20, "{:?}", head.stats());

    apply_for(&head, &small, &[SentSeries::new(&up_labels("a")).float(2000, 1.0)], &[]);
    assert_eq!(head.view().series(&small, &[Matcher::equal("job", "a")], TimeRange::ALL), [up_labels("a")]);
}

#[test]
fn shared_labels_pass_to_the_tenant_that_keeps_them() {
    let head = MetricHead::new(MetricStoreSettings::default());
    let [first, second] = [TenantId::anonymous(), TenantId::ouro()];
    apply_for(&head, &first, &many_series(500, 10), &[]);
    apply_for(&head, &second, &many_series(500, 1000), &[]);
    let with_labels = tenant_bytes(&head, &first);
    flush(&head);
    head.remove_idle_series(100);
    assert_eq!((tenant_bytes(&head, &first), tenant_bytes(&head, &second)), (0, with_labels));
}

#[test]
fn metadata_and_exemplars_count_with_their_size_and_need_a_flush() {
    let text = "x".repeat(50_000);
    let metadata = MetricMetadata { family: "up".into(), kind: "gauge".into(), help: text.clone(), unit: "".into() };
    let exemplars = vec![Exemplar { labels: labels(&[("trace_id", &text)]), value: 1.0, time: 5 }];
    let only_exemplar = SentSeries { exemplars, ..SentSeries::new(&up_labels("a")) };
    for (series, metadata) in [(vec![], vec![metadata]), (vec![only_exemplar], vec![])] {
        let head = MetricHead::new(MetricStoreSettings::default());
        apply_for(&head, &TenantId::anonymous(), &series, &metadata);
        let stats = head.stats();
        assert!(stats.needs_flush && stats.samples_bytes > 50_000, "{stats:?}");
        flush(&head);
        assert!(!head.stats().needs_flush);
    }
}
