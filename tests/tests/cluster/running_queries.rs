//! An operator sees the query of another querier, and stops it.

use model::Role;
use ouro_tests::client::wait_until;
use ouro_tests::process_cluster::ClusterSpec;
use serde_json::Value;

const QUERIES_PATH: &str = "/api/v1/ouro/queries";
/// It takes hours, and reads nothing.
const ENDLESS_QUERY: &str = "max_over_time(quantile_over_time(0.5, sin(vector(time()))[1d:1s])[1d:1s])";

#[tokio::test]
async fn a_query_is_listed_and_stopped_through_another_querier() {
    let roles = &[(Role::Ingester, 1), (Role::Querier, 2)];
    let cluster = crate::new_cluster(ClusterSpec { roles, placement: "replicas = 1", ..ClusterSpec::default() });
    let _running = cluster.start_all().await;
    let [user, operator] = ["querier-0", "querier-1"].map(|name| cluster.client(name));
    let find_query = async || {
        let listing: Value = serde_json::from_str(&operator.get_text(QUERIES_PATH).await).expect("JSON");
        listing["queries"].as_array().expect("a list").iter().find(|one| one["query"] == ENDLESS_QUERY).cloned()
    };

    let stop = async {
        wait_until("the query is listed", async || find_query().await.is_some()).await;
        let listed = find_query().await.expect("it still runs");
        assert_eq!([&listed["tenant"], &listed["member"]], ["shop", "querier-0"]);

        let path = format!("{QUERIES_PATH}/{}", listed["id"].as_str().expect("an id"));
        let as_tenant = operator.send("DELETE", &path, &[("x-scope-orgid", "shop")], "").await.expect("an answer");
        as_tenant.assert_status("a tenant", 403, &["operators"]);
        operator.send("DELETE", &path, &[], "").await.expect("an answer").assert_status("the operator", 204, &[]);
        path
    };
    let (answer, path) = tokio::join!(user.get("shop", "/prometheus/api/v1/query", &[("query", ENDLESS_QUERY)]), stop);
    answer.expect("an answer").assert_status("the client", 422, &["an operator has stopped this query"]);

    assert_eq!(find_query().await, None);
    operator.send("DELETE", &path, &[], "").await.expect("an answer").assert_status("again", 404, &["may have ended"]);
}
