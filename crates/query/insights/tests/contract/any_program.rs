//! Programs whose words mean nothing, with random habits. The model: a verdict follows from the planted story alone.

use crate::{TimedLines, judge, summarize};
use ouro_insights::{HealthVerdict, SummaryDetail, SummaryFold};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

const NOW: i64 = 30 * 86_400 - 1;
const SEEDS: u64 = 12;

fn random_words(random: &mut StdRng, count: usize, separator: &str) -> String {
    let word = |_| (0..6).map(|_| random.random_range('g'..='z')).collect::<String>();
    (0..count).map(word).collect::<Vec<_>>().join(separator)
}

fn repeat(seconds: Range<i64>, period: usize, text: &str) -> TimedLines {
    seconds.step_by(period).map(|second| (second, text.to_owned())).collect()
}

/// Judges the lines of some pods, and checks that a rollup of them gives the same finding.
fn judge_pods(pods: Vec<TimedLines>) -> HealthVerdict {
    let summarize_pod = |(number, mut lines): (usize, TimedLines)| {
        lines.sort_by_key(|(second, _)| *second);
        summarize(&[("service_name", "app"), ("pod", &number.to_string())], lines, 60)
    };
    let summaries: Vec<_> = pods.into_iter().enumerate().map(summarize_pod).collect();
    let verdict = judge(&summaries, &BTreeMap::new(), NOW).remove(0);

    let mut fold = SummaryFold::new(SummaryDetail::Full);
    summaries.iter().for_each(|summary| fold.add(summary));
    assert_eq!(judge(&[Arc::new(fold.finish())], &BTreeMap::new(), NOW)[0].finding, verdict.finding);
    verdict
}

#[test]
fn first_lines_that_recur_are_restarts() {
    for seed in 0..SEEDS {
        let random = &mut StdRng::seed_from_u64(seed);
        let banner_lines = random.random_range(1..9);
        let banner = random_words(random, banner_lines, "\n");
        let fault = NOW - random.random_range(900..3000);
        let start = fault - random.random_range(900..9000);
        let period = random.random_range(5..170);
        let work = repeat(start + 1..NOW, random.random_range(5..50), &random_words(random, 3, " "));

        let usual = [vec![(start, banner.clone())], work].concat();
        let with = |more: TimedLines| vec![[usual.clone(), more].concat()];
        let two_runs = [NOW - 86_400, NOW].map(|end| repeat(end - 900..end, period, &banner));
        let new_pods = repeat(fault..NOW, period, &banner).into_iter().map(|line| vec![line]);
        for (story, pods, want) in [
            ("loop", with(repeat(fault..NOW, period, &banner)), "restarting"),
            ("mended", with(repeat(fault..NOW - 480, period, &banner)), "health unknown"),
            ("two deploys", with(repeat(NOW - 300..NOW, 200, &banner)), "health unknown"),
            ("rolling update", new_pods.chain([usual.clone()]).collect(), "health unknown"),
            ("job by the clock", vec![repeat(start..NOW, period, &banner)], "health unknown"),
            ("long job", vec![two_runs.concat()], "health unknown"),
            ("new message", with(repeat(fault..NOW, period, &random_words(random, 6, "\n"))), "health unknown"),
        ] {
            assert_eq!(judge_pods(pods).badge, want, "seed {seed}: {story}");
        }
    }
}

#[test]
fn a_rare_page_shows_under_any_prefix() {
    for seed in 0..SEEDS {
        let random = &mut StdRng::seed_from_u64(seed);
        let prefix = random_words(random, 1 + seed as usize % 4, "/");
        let page = format!("/{prefix}/pay");
        let fault = NOW - random.random_range(1200..1800);
        let mut random_path = || match random.random_range(0..100) {
            0..3 => page.clone(),
            3..50 => format!("/{prefix}/news"),
            _ => format!("/{prefix}/item/{}", random_words(random, 1, "")),
        };
        let requests: Vec<_> = (NOW - 3600..NOW).map(|second| (second, random_path())).collect();

        for (is_scattered, outcome, want) in
            [(false, "500 20ms", "failing"), (false, "200 900ms", "slow"), (true, "500 20ms", "some errors")]
        {
            let line = |(second, path): &(i64, String)| {
                let is_hit = *second > fault && if is_scattered { second % 33 == 0 } else { *path == page };
                (*second, format!("GET {path} {}", if is_hit { outcome } else { "200 20ms" }))
            };
            let verdict = judge_pods(vec![requests.iter().map(line).collect()]);
            assert_eq!(verdict.badge, want, "seed {seed}");
            assert!(verdict.finding.iter().all(|finding| finding.text.contains(&page)), "seed {seed}: {verdict:?}");
        }
    }
}

#[test]
fn a_lone_objection_is_a_failure() {
    let fault = NOW - 420;
    let objection = "app: unknown key colour";
    for (usual_end, line, is_failing) in [
        (fault, objection, true),
        (NOW, objection, false),
        (fault, "waiting for work", false),
        (fault, "invalid greeting from 192.0.2.7", false),
        (fault, "connect ECONNREFUSED 192.0.2.7:5432", true),
    ] {
        let lines = [repeat(NOW - 1200..usual_end, 20, "ERROR wrong password"), repeat(fault..NOW, 30, line)];
        let finding = judge_pods(vec![lines.concat()]).finding;
        assert_eq!(finding.map(|one| one.text), is_failing.then(|| format!("it keeps logging \"{line}\"")), "{line}");
    }
}

#[test]
fn work_that_no_longer_ends_needs_a_look() {
    for seed in 0..SEEDS {
        let random = &mut StdRng::seed_from_u64(seed);
        let [begin, end, reworded] = [(); 3].map(|()| format!("INFO {}\n", random_words(random, 3, " ")));
        let visits: Vec<_> = (NOW - 1800..NOW).filter(|_| random.random_bool(0.4)).collect();
        let ticks: Vec<_> = (NOW - 1800..NOW).step_by(3).collect();

        for (times, later_end, want) in [
            (&visits, "", "needs a look"),
            (&visits, end.as_str(), "no errors now"),
            (&visits, reworded.as_str(), "no errors now"),
            (&ticks, "", "no errors now"),
        ] {
            let task = |time: &i64| (*time, begin.clone() + if *time < NOW - 420 { end.as_str() } else { later_end });
            assert_eq!(judge_pods(vec![times.iter().map(task).collect()]).badge, want, "seed {seed}");
        }
    }
}

#[test]
fn ten_steady_minutes_are_a_habit() {
    for (minutes, want) in [(11, "silent"), (5, "quiet")] {
        let end = NOW - 420;
        assert_eq!(judge_pods(vec![repeat(end - minutes * 60 + 1..end, 2, "sent a file")]).badge, want);
    }
}
