//! The time, its zone and source, and the state of its synchronisation.

use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::kernel_clock::read_clock_state;
use crate::host_metrics::sample_set::SampleSet;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use std::io;

const CLOCK_SOURCES: &str = "/sys/devices/system/clocksource";
/// adjtimex(2) gives frequencies in parts per million, with a fraction of 16 bits.
const FREQUENCY_SCALE: f64 = 65_536e6;

pub fn collect_time(files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
    out.add("node_time_seconds", &[], model::clock::unix_time().as_secs_f64());
    let zone = TimeZone::system();
    let zone = zone.to_offset_info(Timestamp::now());
    out.add("node_time_zone_offset_seconds", &[("time_zone", zone.abbreviation())], zone.offset().seconds().into());

    let folders = files.list(CLOCK_SOURCES).unwrap_or_default();
    for device in folders.iter().filter_map(|folder| folder.strip_prefix("clocksource")) {
        for kind in ["available", "current"] {
            let name = format!("node_time_clocksource_{kind}_info");
            for source in
                files.read(&format!("{CLOCK_SOURCES}/clocksource{device}/{kind}_clocksource"))?.split_whitespace()
            {
                out.add(&name, &[("device", device), ("clocksource", source)], 1.0);
            }
        }
    }
    Ok(())
}

pub fn collect_timex(out: &mut SampleSet) -> io::Result<()> {
    let (is_synchronized, clock) = read_clock_state()?;
    let units_per_second = if clock.status & libc::STA_NANO == 0 { 1e6 } else { 1e9 };
    for (name, value) in [
        ("sync_status", f64::from(is_synchronized)),
        ("status", clock.status.into()),
        ("offset_seconds", clock.offset as f64 / units_per_second),
        ("maxerror_seconds", clock.maxerror as f64 / 1e6),
        ("estimated_error_seconds", clock.esterror as f64 / 1e6),
        ("frequency_adjustment_ratio", 1.0 + clock.freq as f64 / FREQUENCY_SCALE),
        ("loop_time_constant", clock.constant as f64),
        ("tick_seconds", clock.tick as f64 / 1e6),
        ("tai_offset_seconds", clock.tai.into()),
        ("pps_frequency_hertz", clock.ppsfreq as f64 / FREQUENCY_SCALE),
        ("pps_stability_hertz", clock.stabil as f64 / FREQUENCY_SCALE),
        ("pps_jitter_seconds", clock.jitter as f64 / units_per_second),
        ("pps_shift_seconds", clock.shift.into()),
        ("pps_jitter_total", clock.jitcnt as f64),
        ("pps_calibration_total", clock.calcnt as f64),
        ("pps_error_total", clock.errcnt as f64),
        ("pps_stability_exceeded_total", clock.stbcnt as f64),
    ] {
        out.add(&format!("node_timex_{name}"), &[], value);
    }
    Ok(())
}
