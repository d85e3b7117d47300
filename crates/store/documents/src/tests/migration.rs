//! The folders of releases: before, during and after their migration.

use super::*;
use std::pin::pin;
use tokio::task::yield_now;

/// As c153c7f writes them. `@` stands for the folder of the tenant.
const RELEASED_OBJECTS: &str = r#"
dashboards/@/d.json {"title":"D"}
dashboard-versions/@/d.1.ab version
searches/@/s.json {"title":"S"}
links/@/l.json {"shown":1}
dismissals/@/applications.json {"old/app":7}
dismissals/@/errors.json {"marks":[{"application":"shop","title":"t","time":1,"until":null}]}
dismissals/@/objectives.json {"objectives":{"shop":1,"wiki":1}}
shared/status-pages/p/000000000001-a {"version":"000000000001-a","tenants":["a"],"parts_written_ms":1,"parts_version":"v","common":1}
shared/status-pages/p/000000000002-b {"version":"000000000002-b","tenants":["a","gone"],"parts_written_ms":1,"parts_version":"v","common":2}
shared-parts/@/status-pages/p/v.json {}
shared/reports/r/000000000001-c {"version":"000000000001-c","tenants":["a"],"parts_written_ms":1,"parts_version":"v","common":{"b":1.0,"a":2}}
shared-parts/@/reports/r/v.json null
shared/report-links/k/000000000001-d {"version":"000000000001-d","tenants":[],"parts_written_ms":1,"parts_version":"v","common":3}
"#;

async fn write_released(fixture: &DocumentFixture, objects: &str) {
    for (name, body) in objects.lines().filter_map(|line| line.split_once(' ')) {
        fixture.bucket.put(&name.replace('@', owner("a").folder()), body.to_owned().into()).await.expect("written");
    }
}

async fn released_installation() -> DocumentFixture {
    let fixture = DocumentFixture::before_migration();
    write_released(&fixture, RELEASED_OBJECTS).await;
    fixture
}

async fn assert_all_documents(fixture: &DocumentFixture) {
    let documents = fixture.connect().await;
    let mut found = Vec::new();
    for kind in DocumentKind::ALL {
        for owner in documents.current().await.expect("a view").list_owners(kind) {
            found.extend(describe(&documents, &owner, kind).await);
        }
    }
    let mark = error_mark_id("shop", "t") + r#"={"application":"shop","title":"t","time":1,"until":null}"#;
    let of_tenant = [r#"d={"title":"D"}"#, "d.1.ab=version", r#"s={"title":"S"}"#, r#"l={"shown":1}"#, "old/app=7"];
    let others = [mark.as_str(), "shop=1", "wiki=1", "p=2 a", r#"r={"b":1.0,"a":2} a"#, "k=3"];
    assert_eq!(found, [of_tenant.as_slice(), others.as_slice()].concat());
}

async fn count_released_objects(fixture: &DocumentFixture) -> usize {
    count_objects(fixture, "").await
        - count_objects(fixture, "documents").await
        - count_objects(fixture, "control").await
}

/// Returns whether the folders are empty.
async fn run_pass(fixture: &DocumentFixture) -> bool {
    let files = fixture.migration().import_files().await.expect("imported");
    fixture.migration().empty_folders(files, "id").await.expect("emptied")
}

async fn finish_migration(fixture: &DocumentFixture) {
    if !run_pass(fixture).await {
        copy_to_bucket(fixture).await;
        assert!(run_pass(fixture).await);
    }
    assert!(are_folders_emptied(&fixture.records(), "id") && !are_folders_emptied(&fixture.records(), "next"));
}

/// Drops the pass after so many polls. Returns whether it had ended.
async fn kill_pass(fixture: &DocumentFixture, polls: usize) -> bool {
    let mut pass = pin!(run_pass(fixture));
    for _ in 0..polls {
        if futures::poll!(&mut pass).is_ready() {
            return true;
        }
        yield_now().await;
    }
    false
}

#[tokio::test(start_paused = true)]
async fn the_migration_can_be_killed_at_any_point() {
    for is_second_pass in [false, true] {
        for polls in 0.. {
            let fixture = released_installation().await;
            if is_second_pass {
                run_pass(&fixture).await;
                copy_to_bucket(&fixture).await;
            }
            let has_ended = kill_pass(&fixture, polls).await;
            // A reader gets all documents or an error.
            if fixture.connect().await.current().await.is_ok() {
                assert_all_documents(&fixture).await;
            }

            finish_migration(&fixture).await;
            assert_all_documents(&fixture).await;
            assert_eq!(count_released_objects(&fixture).await, 0);
            if has_ended {
                assert!(is_second_pass || polls > 10);
                break;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_link_that_was_revoked_during_an_unfinished_import_ends() {
    let fixture = released_installation().await;
    let owner = owner("a");
    for polls in 0.. {
        kill_pass(&fixture, polls).await;
        if fixture.records().find_record(&owner, DocumentKind::Link.name(), "l").is_some() {
            break;
        }
    }
    assert!(!are_documents_imported(&fixture.records()));

    fixture.bucket.delete(&format!("links/{}/l.json", owner.folder())).await.expect("revoked");
    finish_migration(&fixture).await;
    assert!(describe(&fixture.connect().await, &owner, DocumentKind::Link).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn late_changes_arrive_and_files_that_are_copied_back_undo_nothing() {
    let fixture = released_installation().await;
    let owner = owner("a");
    run_pass(&fixture).await;
    let documents = fixture.connect().await;
    save(&documents, &owner, DocumentKind::Objective, "shop", "2").await;
    documents.set(&owner, DocumentKind::Link, "l", None).await.expect("revoked");

    write_released(&fixture, r#"dismissals/@/objectives.json {"objectives":{"shop":1,"later":1}}"#).await;
    finish_migration(&fixture).await;
    write_released(&fixture, r#"links/@/l.json {"shown":1}"#).await;
    finish_migration(&fixture).await;

    assert_eq!(describe(&documents, &owner, DocumentKind::Objective).await, ["later=1", "shop=2"]);
    assert!(describe(&documents, &owner, DocumentKind::Link).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn files_stay_until_the_bucket_has_their_records_and_unknown_ones_for_good() {
    let fixture = released_installation().await;
    write_released(&fixture, "dashboards/team/own.json {}\nshared/reports/damaged/000000000001-a {").await;
    let count = count_released_objects(&fixture).await;
    for _ in 0..3 {
        assert!(!run_pass(&fixture).await);
    }
    assert_eq!(count_released_objects(&fixture).await, count);

    let backup = lock(&fixture.records).clone();
    finish_migration(&fixture).await;
    assert_eq!(count_released_objects(&fixture).await, 2);

    *lock(&fixture.records) = backup;
    finish_migration(&fixture).await;
    assert_all_documents(&fixture).await;
}
