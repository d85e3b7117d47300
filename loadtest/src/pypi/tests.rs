//! The formats and distributions of the generated lines.

use super::planted::{PlantedId, PlantedInstallation};
use super::*;

const TIME: i64 = 1_798_568_589;
const DATE: &str = "Tue, 29 Dec 2026 18:23:09 GMT";

fn generate(seed: u64, count: usize) -> Vec<(LineFormat, String)> {
    let mut traffic = PypiTraffic::new(seed);
    let mut lines = Vec::new();
    for _ in 0..count {
        let line = traffic.next_line(TIME);
        assert_eq!(line.is_counted, line.text.contains("|requests|"), "{}", line.text);
        lines.push((line.format, line.text.to_owned()));
    }
    lines
}

#[test]
fn lines_have_the_four_formats_in_their_shares() {
    let lines = generate(1, 30_000);
    let mut counts = [0; 4];
    for (format, line) in &lines {
        counts[*format as usize] += 1;
        if matches!(format, LineFormat::Requests | LineFormat::Errors) {
            let (address, rest) = line.split_once(' ').expect("an address");
            assert!(address.parse::<std::net::IpAddr>().is_ok(), "{line}");
            assert!(rest.starts_with(&format!(r#""{DATE}" - "GET /"#)), "{line}");
            continue;
        }
        let fields: Vec<&str> = line.split('|').collect();
        assert_eq!((fields.len(), fields[1]), (10, DATE), "{line}");
        if fields[9].starts_with("pip/") || fields[9].starts_with("uv/") {
            let (_, details) = fields[9].split_once(' ').expect("details");
            let details: serde_json::Value = serde_json::from_str(details).expect(line);
            assert_eq!(details["python"], details["implementation"]["version"]);
        }
    }
    for (count, expected) in counts.into_iter().zip([13_000..15_500, 7000..8500, 7000..8700, 5..40]) {
        assert!(expected.contains(&count), "{counts:?}");
    }
    let mean_bytes = lines.iter().map(|(_, line)| line.len()).sum::<usize>() / lines.len();
    assert!((500..570).contains(&mean_bytes), "{mean_bytes}");
}

#[test]
fn lines_follow_from_the_seed() {
    assert_eq!(generate(1, 500), generate(1, 500));
    assert_ne!(generate(1, 500), generate(2, 500));
}

#[test]
fn few_packages_get_most_requests() {
    let mut rng = CorpusRng::new(1);
    let ranks: Vec<u64> = (0..100_000).map(|_| packages::draw_popular_rank(&mut rng)).collect();
    for (first, expected) in [(1, 1000), (100, 44_500), (15_000, 96_700)] {
        let found = ranks.iter().filter(|rank| **rank < first).count();
        assert!(found.abs_diff(expected) < 100 + expected / 100, "{first}: {found}");
    }
}

#[test]
fn planted_ids_occur_only_in_their_own_lines() {
    let mut lines = generate(1, 3000);
    for number in 0..1700 {
        lines.extend(PlantedInstallation::new(number).into_lines(TIME));
    }
    for number in [0, 1, 26, 149, 150, 676, 1650] {
        for id in [PlantedId::FileHash, PlantedId::ShortName, PlantedId::Address] {
            let text = PlantedInstallation::new(number).searched_text(id);
            assert_eq!(lines.iter().filter(|(_, line)| line.contains(&text)).count(), id.line_count(), "{text}");
        }
    }
}
