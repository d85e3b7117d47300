//! Saves objectives in a store in memory.

use super::*;
use documents::fixture::DocumentFixture;
use futures::future::join_all;
use model::Reason;
use serde_json::{Value, json};

async fn is_accepted(documents: &SavedDocuments, application: &str, objective: &Value) -> bool {
    let body = json!({"application": application, "objective": objective});
    let Ok(change) = serde_json::from_value(body) else { return false };
    let Err(error) = change_objective(documents, &TenantId::ouro(), change).await else { return true };
    assert_eq!(error.reason(), Reason::BadInput, "{error}");
    false
}

#[tokio::test]
async fn objectives_are_checked_and_bounded() {
    let documents = &DocumentFixture::start().await.connect().await;
    let valid = &json!({"percent": 99.999, "days": 90});
    for (percent, days) in [(100.0, 30), (0.999, 30), (f64::NAN, 30), (99.0, 0), (99.0, 91), (99.0, -1)] {
        assert!(!is_accepted(documents, "shop", &json!({"percent": percent, "days": days})).await, "{percent} {days}");
    }
    assert!(!is_accepted(documents, "", valid).await);
    assert!(!is_accepted(documents, &"x".repeat(MAX_NAME_BYTES + 1), valid).await);
    assert!(serde_json::from_str::<ObjectiveChange>(r#"{"application": "shop"}"#).is_err());

    for number in 0..DocumentKind::Objective.rules().max_count {
        assert!(is_accepted(documents, &number.to_string(), valid).await);
    }
    assert!(!is_accepted(documents, "more", valid).await);
    assert!(is_accepted(documents, "1", &json!({"percent": 99, "days": 7})).await);
    assert!(is_accepted(documents, "1", &Value::Null).await);
    assert!(is_accepted(documents, "more", valid).await);
}

#[tokio::test]
async fn saves_through_two_queriers_are_all_kept_for_their_tenant() {
    let fixture = DocumentFixture::start().await;
    let queriers = [fixture.connect().await, fixture.connect().await];
    let tenant = TenantId::ouro();

    let mut expected = TenantObjectives::new();
    let mut saves = Vec::new();
    for days in 1..=12_u16 {
        let application = format!("läden/{days} .x");
        let objective = AvailabilityObjective { percent: 99.9, days };
        expected.insert(application.clone(), objective);
        let change = ObjectiveChange { application, objective: Some(objective) };
        saves.push(change_objective(&queriers[usize::from(days % 2)], &tenant, change));
    }
    for saved in join_all(saves).await {
        saved.expect("saved");
    }

    for querier in &queriers {
        let view = querier.confirmed().await.expect("a view");
        assert_eq!(read_objectives(&view, &tenant).await.expect("read"), expected);
        assert!(read_objectives(&view, &TenantId::anonymous()).await.expect("read").is_empty());
    }
}
