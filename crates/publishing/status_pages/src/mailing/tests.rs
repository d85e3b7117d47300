//! Signs up, confirms and claims mails at made-up times, with a store in memory.

use super::address::{hash_mailbox, parse_address};
use super::outbox::{CLAIM_MS, ClaimedMail, MAX_CLAIMED_MAILS, MAX_DAY_MAILS, PageOutbox};
use super::records::SIGNUP_LIFETIME_MS;
use super::subscribing::PageSubscriptions;
use crate::definition::{PageDefinition, PageNotice};
use crate::error::PageError;
use crate::notices::PageNotices;
use crate::storage::edits::{PageEditor, PageEdits};
use access::accounts::LastingOwner;
use alerting::notifications::{MailFailure, PlainMail};
use documents::DocumentOwner;
use documents::fixture::DocumentFixture;
use futures::future::join_all;
use model::clock::unix_millis;
use model::{TenantId, lock};
use serde_json::{Value, from_value, json};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use tenancy::RequestCaller;

const ANN: &str = "ann@example.org";
const HOUR_MS: i64 = 3_600_000;
static CALLER: LazyLock<RequestCaller> = LazyLock::new(|| RequestCaller::trusted_for("a"));

/// Two queriers, and the pages `main` and `other`.
struct MailStory {
    fixture: DocumentFixture,
    queriers: [PageEdits; 2],
    now_ms: i64,
}

fn admin() -> PageEditor<'static> {
    PageEditor { caller: &CALLER, is_admin: true, manages_all: Box::new(|_: &[TenantId]| true) }
}

fn client(number: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, number])
}

fn definition(offers_mail: bool) -> PageDefinition {
    let applications = [json!({"tenant": "a", "application": "web", "name": "Site"})];
    from_value(json!({"title": "Shop", "offers_mail": offers_mail, "applications": applications})).expect("a page")
}

fn secret_of(mail: &PlainMail) -> &str {
    mail.unsubscribe_url.split_once("?key=").expect("a key").1
}

async fn connect(fixture: &DocumentFixture) -> PageEdits {
    PageEdits { documents: fixture.connect().await, catalog: Arc::default(), is_access_open: false }
}

impl MailStory {
    async fn start() -> MailStory {
        let fixture = DocumentFixture::start().await;
        let queriers = [connect(&fixture).await, connect(&fixture).await];
        let story = MailStory { fixture, queriers, now_ms: unix_millis() + HOUR_MS };
        for id in ["main", "other"] {
            story.publish(id, true).await;
        }
        story
    }

    async fn publish(&self, id: &str, offers_mail: bool) {
        let owner = LastingOwner { name: Some("a".into()), creators: None, expires: None };
        crate::tests::save_page(&self.queriers[0], &admin(), &owner, id, &definition(offers_mail))
            .await
            .expect("saved");
    }

    fn visit<'a>(&'a self, page_id: &'a str, querier: usize) -> PageSubscriptions<'a> {
        PageSubscriptions { edits: &self.queriers[querier], page_id, now_ms: self.now_ms }
    }

    fn outbox<'a>(&'a self, page_id: &'a str, querier: usize) -> PageOutbox<'a> {
        PageOutbox { edits: &self.queriers[querier], page_id, base_url: Some("https://status.example.org") }
    }

    async fn claim(&self, page_id: &str) -> Vec<ClaimedMail> {
        self.outbox(page_id, 0).claim(self.now_ms).await.expect("claimed")
    }

    /// Returns the mails that are due, and records them as sent.
    async fn deliver(&self, page_id: &str) -> Vec<PlainMail> {
        let mut mails = Vec::new();
        loop {
            let results = Vec::from_iter(self.claim(page_id).await.into_iter().map(|claimed| (claimed, Ok(()))));
            if results.is_empty() {
                return mails;
            }
            self.outbox(page_id, 0).record(&results, self.now_ms).await.expect("recorded");
            mails.extend(results.into_iter().map(|(claimed, _)| claimed.mail));
        }
    }

    async fn expect_subjects(&self, expected: &[&str]) {
        let mails = self.deliver("main").await;
        assert_eq!(Vec::from_iter(mails.iter().map(|mail| mail.subject.trim_start_matches("[Shop] "))), expected);
    }

    /// Returns the secret.
    async fn subscribe(&self, address: &str) -> String {
        self.visit("main", 0).sign_up(address, client(1)).await.expect("signed up");
        let secret = secret_of(&self.deliver("main").await[0]).to_owned();
        assert!(self.visit("main", 1).confirm(&secret).await.expect("confirmed"));
        secret
    }

    async fn change<T>(&self, change: impl FnOnce(&mut PageNotices) -> T) -> T {
        let edits = &self.queriers[0];
        let edit = edits.documents.edit(&DocumentOwner::installation()).await.expect("an edit");
        let mut notices = edits.read(&edit, "main").await.expect("read").expect("a page").head.common.notices;
        let result = change(&mut notices);
        edits.store_notices("main", &notices).await.expect("stored");
        result
    }

    /// Returns the id of the incident.
    async fn report(&self, text: &str) -> String {
        let notice: PageNotice = from_value(json!({"text": text, "kind": "incident"})).expect("a notice");
        self.change(|notices| notices.write_notice(notice, self.now_ms)).await;
        self.change(|notices| notices.notice.event_id()).await
    }

    async fn update(&self, request: Value) {
        let request = from_value(request).expect("a request");
        self.change(|notices| notices.write_update(request, self.now_ms)).await.expect("written");
    }

    async fn plan(&self, plan: &Value) -> String {
        let plan = from_value(plan.clone()).expect("a plan");
        self.change(|notices| notices.plan_maintenance(plan, &definition(true), self.now_ms)).await.expect("planned")
    }

    fn stores(&self, text: &str) -> bool {
        format!("{:?}", lock(&self.fixture.records).all_records(&DocumentOwner::installation())).contains(text)
    }
}

#[test]
fn spellings_of_a_mailbox_are_one_and_other_text_is_no_address() {
    for (one, other, is_same) in [
        ("ann.lee@gmail.com", "A.n.n.Lee+news@GoogleMail.com", true),
        ("ann@fastmail.com", "shop@ann.fastmail.com", true),
        ("ann_lee@pm.me", "ann-lee@protonmail.com", true),
        (ANN, "ann@example.com", false),
        ("it-1@example.org", "it-2@example.org", false),
    ] {
        assert_eq!(hash_mailbox(one) == hash_mailbox(other), is_same, "{one} {other}");
    }
    assert_eq!(parse_address(" ann@example.org\n").expect("an address"), ANN);
    for text in
        ["", "ann", "root@localhost", "a@192.0.2.1", "a@b.org.", "a@b.org,c@b.org", "a%b.org@c.org", "\"a\"@b.org"]
    {
        assert!(parse_address(text).is_err(), "{text}");
    }
    assert!(parse_address("a@b.org\r\nBcc: c@b.org").is_err());
}

#[tokio::test(start_paused = true)]
async fn a_mailbox_gets_three_confirmations_a_day_from_all_pages_and_queriers() {
    let mut story = MailStory::start().await;
    let visits = [story.visit("main", 0), story.visit("other", 1)];
    let addresses = Vec::from_iter((0..20).map(|number| format!("A.nn+{number}@example.org")));
    let signups =
        addresses.iter().enumerate().map(|(at, address)| visits[at % 2].sign_up(address, client(at as u8 % 5)));
    assert!(join_all(signups).await.iter().all(Result::is_ok));
    let mut mails = Vec::new();
    for page_id in ["main", "other"] {
        for mail in story.deliver(page_id).await {
            assert!(story.visit(page_id, 0).unsubscribe(secret_of(&mail)).await.expect("unsubscribed"));
            mails.push(mail);
        }
    }
    assert_eq!(mails.len(), 3);

    // Neither those cancellations nor a new page make room.
    for page_id in ["main", "other"] {
        story.queriers[0].delete(&admin(), page_id).await.expect("deleted");
        assert!(story.claim(page_id).await.is_empty());
    }
    story.publish("main", true).await;
    story.visit("main", 0).sign_up(ANN, client(9)).await.expect("signed up");
    story.expect_subjects(&[]).await;

    story.now_ms += SIGNUP_LIFETIME_MS;
    story.visit("main", 0).sign_up(ANN, client(9)).await.expect("signed up");
    story.expect_subjects(&["Confirm your subscription"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_client_cannot_fill_the_store_and_sign_ups_expire() {
    let mut story = MailStory::start().await;
    let mut results = Vec::new();
    for number in 0..101 {
        results.push(story.visit("main", 0).sign_up(&format!("{number}@example.org"), client(1)).await);
    }
    assert!(matches!(results.pop(), Some(Err(PageError::TooManySignups))) && results.iter().all(Result::is_ok));
    story.visit("main", 0).sign_up(ANN, client(2)).await.expect("another client");
    let mails = story.deliver("main").await;
    assert_eq!(mails.len(), 101);
    assert!(!story.visit("other", 0).confirm(secret_of(&mails[0])).await.expect("checked"));

    story.now_ms += SIGNUP_LIFETIME_MS;
    assert!(!story.visit("main", 0).confirm(secret_of(&mails[0])).await.expect("checked"));
    story.expect_subjects(&[]).await;
    assert!(!story.stores("page-signups"));
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_hears_of_each_later_post_once_and_of_no_correction() {
    let story = MailStory::start().await;
    story.report("Earlier").await;
    story.visit("main", 0).sign_up("unconfirmed@example.org", client(1)).await.expect("signed up");
    story.deliver("main").await;
    let secrets = [story.subscribe(ANN).await, story.subscribe("Ann@example.org").await];
    story.expect_subjects(&[]).await;

    let erased = story.report("The password is hunter2").await;
    story.change(|notices| notices.remove_event(&erased, story.now_ms)).await.expect("erased");
    let id = story.report("Uplods fail").await;
    story.update(json!({"corrects": id, "text": "Uploads fail"})).await;
    story.update(json!({"text": "We know why"})).await;
    story.expect_subjects(&["Incident: Uploads fail", "Update: Uploads fail"]).await;
    story.update(json!({"corrects": id, "text": "Some uploads fail"})).await;
    story.expect_subjects(&[]).await;
    story.report("").await;
    story.expect_subjects(&["Resolved: Some uploads fail"]).await;

    assert!(story.visit("main", 1).unsubscribe(&secrets[0]).await.expect("unsubscribed"));
    for secret in secrets {
        assert!(!story.visit("main", 0).confirm(&secret).await.expect("checked"));
    }
    story.report("Later").await;
    story.expect_subjects(&[]).await;
    assert!(!story.stores("nn@example.org"));
}

#[tokio::test(start_paused = true)]
async fn a_maintenance_is_mailed_when_its_times_or_its_phase_change() {
    let mut story = MailStory::start().await;
    story.subscribe(ANN).await;
    let now = story.now_ms / 1000;
    story.plan(&json!({"text": "Over", "start": now - 120, "end": now - 60})).await;
    let mut plan = json!({"text": "New diks", "start": now + 48 * 3600, "end": now + 49 * 3600});
    plan["id"] = story.plan(&plan).await.into();
    story.expect_subjects(&["Planned maintenance: New diks"]).await;

    story.now_ms += 30 * HOUR_MS;
    plan["text"] = json!("New disks");
    story.plan(&plan).await;
    story.expect_subjects(&[]).await;
    plan["end"] = json!(now + 50 * 3600);
    story.plan(&plan).await;
    story.expect_subjects(&["Planned maintenance: New disks"]).await;
    for (hours, subject) in [(18, "Maintenance in progress: New disks"), (2, "Completed maintenance: New disks")] {
        story.now_ms += hours * HOUR_MS;
        story.expect_subjects(&[subject]).await;
    }

    let mut plan = json!({"text": "Move", "start": now + 60 * 3600, "end": now + 61 * 3600});
    plan["id"] = story.plan(&plan).await.into();
    story.expect_subjects(&["Planned maintenance: Move"]).await;
    plan["is_cancelled"] = json!(true);
    story.plan(&plan).await;
    story.expect_subjects(&["Cancelled maintenance: Move"]).await;
}

#[tokio::test(start_paused = true)]
async fn two_queriers_claim_no_mail_twice_and_a_crash_repeats_only_the_claimed() {
    let mut story = MailStory::start().await;
    for number in 0..12 {
        story.subscribe(&format!("{number}@example.org")).await;
    }
    story.report("Down").await;
    let outboxes = [story.outbox("main", 0), story.outbox("main", 1)];
    let claims = join_all(outboxes.iter().map(|outbox| outbox.claim(story.now_ms))).await;
    let mut claimed =
        Vec::from_iter(claims.into_iter().flat_map(|claim| claim.expect("claimed")).map(|one| one.mail.id));
    assert_eq!(story.deliver("main").await.len(), 12 - 2 * MAX_CLAIMED_MAILS);

    story.now_ms += CLAIM_MS;
    let mut repeated = Vec::from_iter(story.deliver("main").await.iter().map(|mail| mail.id));
    claimed.sort();
    repeated.sort();
    assert_eq!(repeated, claimed);
}

#[tokio::test(start_paused = true)]
async fn a_failed_mail_is_retried_unless_it_is_rejected_or_too_old() {
    let failures = [MailFailure::Rejected, MailFailure::Deferred, MailFailure::Server];
    for (failure, expected_attempts) in failures.into_iter().zip([1, 12, 24]) {
        let mut story = MailStory::start().await;
        story.subscribe(ANN).await;
        story.report("Down").await;
        let mut attempts = 0;
        for _ in 0..30 {
            for claimed in story.claim("main").await {
                let results = [(claimed, Err(failure(String::new())))];
                story.outbox("main", 0).record(&results, story.now_ms).await.expect("recorded");
                attempts += 1;
            }
            story.now_ms += HOUR_MS;
        }
        assert_eq!(attempts, expected_attempts);
        story.report("").await;
        story.expect_subjects(&["Resolved: Down"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn addresses_rest_while_mail_is_off_and_go_with_the_page_or_its_tenants() {
    for is_tenant_removed in [false, true] {
        let story = MailStory::start().await;
        story.subscribe(ANN).await;
        story.publish("main", false).await;
        story.report("Down").await;
        story.expect_subjects(&[]).await;
        assert!(matches!(story.visit("main", 0).sign_up(ANN, client(2)).await, Err(PageError::NotFound)));
        assert!(story.stores(ANN));

        if is_tenant_removed {
            story.fixture.remove_tenant(&TenantId::new("a").expect("a name"));
        } else {
            story.queriers[1].delete(&admin(), "main").await.expect("deleted");
        }
        story.expect_subjects(&[]).await;
        assert!(!story.stores(ANN));
    }
}

#[tokio::test(start_paused = true)]
async fn a_notice_that_keeps_changing_floods_nobody() {
    let mut story = MailStory::start().await;
    story.now_ms += 24 * HOUR_MS - story.now_ms % (24 * HOUR_MS);
    story.subscribe(ANN).await;
    let mut mails = 0;
    for number in 0..MAX_DAY_MAILS + 5 {
        story.now_ms += 60_000;
        story.report(&format!("Down for {number} minutes")).await;
        for claimed in story.claim("main").await {
            story.outbox("main", 0).record(&[(claimed, Ok(()))], story.now_ms).await.expect("recorded");
            mails += 1;
        }
    }
    assert_eq!(mails, MAX_DAY_MAILS);
}
