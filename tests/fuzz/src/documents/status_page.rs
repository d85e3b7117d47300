//! Renders a status page from an arbitrary definition, notice, readings and history. No text becomes markup.

use status_pages::render_status_page;

const NOW: i64 = 20_000 * 86_400 + 45_000;

pub const SEEDS: &[&[u8]] = &[
    br#"[{"title":"<script>","description":"https://a/\"onclick=\"b <script>","applications":[{"tenant":"t",
    "application":"a","name":"<script>","group":"\"onclick=\""}]},{"text":"<script>","kind":"incident","written_ms":1},
    {"t":{"states":{"time":1728045000,"value":{"a":"outage"}},"figures":{"time":1,"value":{"counted_until":1,
    "days":{"a":{"19999":{"requests":9,"delivered_bytes":9,"parts":{"elapsed_seconds":9,"known_seconds":9,
    "unavailable_seconds":1}}}}}}}}]"#,
    br#"[{"title":"t","panels":[{"tenant":"t","title":"<script>","metric":"m","unit":"bytes"},
    {"tenant":"t","title":"p","metric":"m","top":{"label":"l","days":7,"limit":9}}]},{"text":""},{"t":{"panels":{
    "sum(sum_over_time({__name__=\"m\"}[1d]))":{"time":1,"value":{"days":{"19999":1e308,"19998":-1}}},
    "topk(9, sum by (\"l\") (sum_over_time({__name__=\"m\", \"l\"!=\"\"}[7d])))":
    {"time":1,"value":{"end":86400,"top":[["<script>",1e9],["b",-0.5]]}}}}}]"#,
    br#"[{"title":"<script>","applications":[{"tenant":"t","application":"a","name":"<script>"}]},{"text":""},{},
    {"since_ms":1,"entries":{"\"onclick=\"b":{"written_ms":2,"event":{"kind":"maintenance","text":"]]><script>\n\uffff",
    "start":1728045000,"end":1728048600,"is_planned":true,"applications":[1]}},"3":{"written_ms":3,"event":null},
    "4":{"written_ms":4,"event":{"kind":"incident","text":"https://a/<script>","start":-9223372036854775808,
    "end":9223372036854775807}}}}]"#,
];

pub fn run(data: &[u8]) {
    let Some(files) = render_status_page(data, NOW) else {
        assert!(!SEEDS.contains(&data), "a seed is invalid");
        return;
    };
    for (name, bytes) in files {
        let text = std::str::from_utf8(&bytes).expect("UTF-8");
        if name == "status.json" {
            serde_json::from_slice::<serde_json::Value>(&bytes).expect("JSON");
        } else {
            assert!(!text.contains("<script") && !text.contains("\"onclick=\"b"), "{name}");
        }
    }
}
