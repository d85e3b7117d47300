//! Reads arbitrary files of projects. A file that is valid stays so with the line ends of Windows.

use project_files::parse_project_text;

pub const SEEDS: &[&[u8]] = &[
    b"tenants: {shop: null, shop-staging: {limits: {retention: {logs: 1h}}}}\nlimits: {max_tails: 3}\n\
    groups: {devs: read}\npeople: {Ada: [read, manage]}\nobjectives: {web: {percent: 99.5, days: 30}, old: null}\n",
    b"services:\n  web: &a {probe: {targets: ['https://a/']}, resources: {tenant: edge}}\n  api: *a\n\
    dashboards: {one: {title: One}}\nsubscriptions: {team: {slack: $CHAT_SHOP, services: [web]}}\n\
    status_pages:\n  shop: {title: Shop, applications: [{application: web, name: Web}], capacity_tenants: [edge]}\n",
];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let items = parse_project_text(text);
    assert!(items.is_some() || !SEEDS.contains(&data), "a seed is invalid");
    if items.is_some() && !text.contains('\r') {
        assert_eq!(parse_project_text(&text.replace('\n', "\r\n")), items);
    }
}
