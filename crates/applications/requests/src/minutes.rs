//! What visitors and probes show of each minute of an hour.

use line_reading::RequestOutcome;

pub const HOUR_MINUTES: usize = 60;

/// The requests or probes of a minute. Counters give fractions.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct MinuteOutcomes {
    pub succeeded: f32,
    pub failed: f32,
    /// Those that say nothing about a site: the client's fault, or without a status.
    pub other: f32,
}

/// An hour in the form in which it is stored. Bit 0 is its first minute.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct HourMinutes {
    /// The minutes with a success or a failure.
    pub known: u64,
    /// Those of which half or more was lost, or in which a probe failed.
    pub down: u64,
    pub lost_seconds: f64,
}

/// The lost share of each minute, if it is known.
type LostShares = [Option<f64>; HOUR_MINUTES];

impl MinuteOutcomes {
    pub fn of(outcome: RequestOutcome, count: f64) -> MinuteOutcomes {
        let none = MinuteOutcomes::default();
        match outcome {
            RequestOutcome::Succeeded => MinuteOutcomes { succeeded: count as f32, ..none },
            RequestOutcome::Failed => MinuteOutcomes { failed: count as f32, ..none },
            RequestOutcome::Rejected => MinuteOutcomes { other: count as f32, ..none },
        }
    }

    pub fn add(&mut self, other: MinuteOutcomes) {
        self.succeeded += other.succeeded;
        self.failed += other.failed;
        self.other += other.other;
    }

    pub fn failed_share(self) -> Option<f64> {
        let all = f64::from(self.succeeded) + f64::from(self.failed);
        if all > 0.0 { Some(f64::from(self.failed) / all) } else { None }
    }
}

impl HourMinutes {
    /// A minute loses the share of its requests that failed.
    pub fn of_requests(minutes: &[MinuteOutcomes; HOUR_MINUTES]) -> HourMinutes {
        HourMinutes::from_shares(minutes.map(MinuteOutcomes::failed_share))
    }

    /// A minute loses the share of its probes that failed.
    pub fn of_probes(minutes: &[MinuteOutcomes; HOUR_MINUTES]) -> HourMinutes {
        let mut hour = HourMinutes::of_requests(minutes);
        for (minute, outcomes) in minutes.iter().enumerate() {
            hour.down |= u64::from(outcomes.failed > 0.0) << minute;
        }
        hour
    }

    pub fn known_seconds(&self) -> f64 {
        60.0 * f64::from(self.known.count_ones())
    }

    /// A failing probe wins: its minutes lose what it has lost, or more if the visitors have. One that succeeds counts
    /// only in minutes without visitors.
    pub fn with_probes(&self, probes: &HourMinutes) -> HourMinutes {
        let known = self.known | probes.known;
        if probes.down == 0 {
            return HourMinutes { known, ..*self };
        }

        // What was lost in the minutes with a failed probe, and in other minutes that were mostly well.
        let mut shared_seconds = 0.0;
        let mut scattered_seconds = 0.0;
        for (minute, share) in self.estimate_shares().into_iter().enumerate() {
            let seconds = 60.0 * share.unwrap_or(0.0);
            if has_minute(probes.down, minute) {
                shared_seconds += seconds;
            } else if !has_minute(self.down, minute) {
                scattered_seconds += seconds;
            }
        }

        // The minutes of small losses are not stored. If the probe has failed at the edge of an outage, they are there.
        let edges = probes.down & self.known & !self.down & (self.down << 1 | self.down >> 1);
        shared_seconds += scattered_seconds.min(30.0 * f64::from(edges.count_ones()));
        let lost_seconds = self.lost_seconds + (probes.lost_seconds - shared_seconds).max(0.0);
        HourMinutes { known, down: self.down | probes.down, lost_seconds }
    }

    /// Joins the minutes of two groups of requests. Where both have some, each weighs by its requests in a minute.
    pub fn join(&self, requests: f64, other: &HourMinutes, other_requests: f64) -> HourMinutes {
        let lost_seconds = self.lost_seconds + other.lost_seconds;
        if self.known & other.known == 0 || lost_seconds == 0.0 {
            return HourMinutes { known: self.known | other.known, down: self.down | other.down, lost_seconds };
        }

        // The count of lines can lag, but each known minute had a request.
        let rate = (requests / f64::from(self.known.count_ones())).max(1.0);
        let other_rate = (other_requests / f64::from(other.known.count_ones())).max(1.0);
        let mut shares = self.estimate_shares();
        for (share, other) in shares.iter_mut().zip(other.estimate_shares()) {
            *share = match (*share, other) {
                (Some(own), Some(other)) => Some((own * rate + other * other_rate) / (rate + other_rate)),
                (own, other) => own.or(other),
            };
        }
        HourMinutes::from_shares(shares)
    }

    /// Makes the minutes with a bit in `excluded` unknown. Only the hour's loss is stored, so theirs is an estimate.
    pub fn without(&self, excluded: u64) -> HourMinutes {
        if self.known & excluded == 0 {
            return *self;
        }
        let mut lost_seconds = 0.0;
        for (minute, share) in self.estimate_shares().into_iter().enumerate() {
            if !has_minute(excluded, minute) {
                lost_seconds += 60.0 * share.unwrap_or(0.0);
            }
        }
        HourMinutes { known: self.known & !excluded, down: self.down & !excluded, lost_seconds }
    }

    fn from_shares(shares: LostShares) -> HourMinutes {
        let mut hour = HourMinutes::default();
        for (minute, share) in shares.into_iter().enumerate() {
            let Some(share) = share else { continue };
            hour.known |= 1 << minute;
            hour.down |= u64::from(share >= 0.5) << minute;
            hour.lost_seconds += 60.0 * share;
        }
        hour
    }

    /// Gives the lost time to the minutes that were down, and spreads what is left over the others. The sum is exact.
    fn estimate_shares(&self) -> LostShares {
        let lost_minutes = self.lost_seconds / 60.0;
        let down_count = f64::from(self.down.count_ones());
        let other_count = f64::from((self.known & !self.down).count_ones());
        let lost_while_down = lost_minutes.min(down_count);

        std::array::from_fn(|minute| {
            if has_minute(self.down, minute) {
                Some(lost_while_down / down_count)
            } else if has_minute(self.known, minute) {
                Some((lost_minutes - lost_while_down) / other_count)
            } else {
                None
            }
        })
    }
}

fn has_minute(minutes: u64, minute: usize) -> bool {
    minutes >> minute & 1 == 1
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A minute is silent (`.`), or so many tenths of its ten requests fail (`0` to `9`, and `x` for all).
    pub fn parse_minutes(text: &str) -> [MinuteOutcomes; HOUR_MINUTES] {
        let mut minutes = [MinuteOutcomes::default(); HOUR_MINUTES];
        for (minute, letter) in minutes.iter_mut().zip(text.chars()) {
            if letter != '.' {
                let failed = letter.to_digit(10).unwrap_or(10) as f32;
                *minute = MinuteOutcomes { succeeded: 10.0 - failed, failed, other: 0.0 };
            }
        }
        minutes
    }

    fn in_seconds(hour: HourMinutes) -> (f64, f64) {
        (hour.known_seconds(), hour.lost_seconds.round())
    }

    #[test]
    fn a_minute_is_judged_by_its_visitors_and_its_probes() {
        for (requests, probes, expected) in [
            ("", "", (0.0, 0.0)),
            // One failure in an idle hour costs one minute.
            ("..x", "", (60.0, 60.0)),
            ("0500", "", (240.0, 30.0)),
            ("0..0", "0000", (240.0, 0.0)),
            // A probe that succeeds does not excuse failed requests, and one that fails wins.
            ("0xx0", "0000", (240.0, 120.0)),
            ("0.00", "0xx0", (240.0, 120.0)),
            // A probe fails for the time that it covers.
            ("", "05xx3", (300.0, 168.0)),
            ("00000", "05xx3", (300.0, 168.0)),
            // Both have seen the same outage.
            ("0xxx0", "0xxx0", (300.0, 180.0)),
            ("07xx30", "05xx50", (360.0, 180.0)),
            ("03xxx10", "05xxx00", (420.0, 210.0)),
            ("03xx300", "05xx500", (420.0, 180.0)),
            ("1111xx", "0000xx", (360.0, 144.0)),
            ("xx0000", "0000xx", (360.0, 240.0)),
        ] {
            let hour = HourMinutes::of_requests(&parse_minutes(requests));
            let hour = hour.with_probes(&HourMinutes::of_probes(&parse_minutes(probes)));
            assert_eq!(in_seconds(hour), expected, "{requests} {probes}");
        }
    }

    #[test]
    fn excluded_minutes_leave_the_known_and_the_lost_time() {
        for (requests, excluded, expected) in [
            ("0xx0", 0b0110, (120.0, 0.0)),
            ("0xx0", 0b0011, (120.0, 60.0)),
            ("0xx0", 0b1111, (0.0, 0.0)),
            ("..x0", 0b0011, (120.0, 60.0)),
            ("xx11", 0b0011, (120.0, 12.0)),
            ("1111", 0b0001, (180.0, 18.0)),
        ] {
            let hour = HourMinutes::of_requests(&parse_minutes(requests)).without(excluded);
            assert_eq!(in_seconds(hour), expected, "{requests} {excluded:b}");
        }
    }

    #[test]
    fn joined_requests_weigh_by_their_number() {
        for (one, requests, other, other_requests, expected) in [
            // A renamed application, and a proxy's answers without a backend.
            ("00..", 2000.0, "..xx", 2.0, (240.0, 120.0)),
            ("0000", 396.0, "xxxx", 4.0, (240.0, 2.0)),
            ("00", 20.0, ".00", 20.0, (180.0, 0.0)),
        ] {
            let [one, other] = [one, other].map(|text| HourMinutes::of_requests(&parse_minutes(text)));
            assert_eq!(in_seconds(one.join(requests, &other, other_requests)), expected);
        }
    }
}
