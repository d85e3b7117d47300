// Chooses the time range, and how often it is refreshed.

import { useState } from "preact/hooks";
import { Dialog } from "../components/Dialog";
import {
  formatDateTime,
  formatDuration,
  formatInterval,
  parseDuration,
  timeZoneAbbreviation,
  timeZoneName,
} from "../format/time";
import { setParams, useParams } from "./router";
import { rangeParams, refresh, resolveRange, resolveTypedRange, type TimeRange, useTimeRange } from "./timeRange";
import { usePolling } from "./usePolling";

const PRESETS = ["5m", "15m", "30m", "1h", "3h", "6h", "12h", "24h", "2d", "7d", "14d", "30d"];
const REFRESH_PERIODS = ["off", "5s", "10s", "30s", "1m", "5m"];

export function TimePicker({ defaultRefresh = "off" }: { defaultRefresh?: string }) {
  const range = useTimeRange();
  const requested = useParams().get("refresh");
  const period = REFRESH_PERIODS.find((known) => known === requested) ?? defaultRefresh;
  const [isOpen, setIsOpen] = useState(false);
  usePolling(refresh, parseDuration(period));

  /** Both arguments are multiples of the current length. */
  function move(shift: number, zoom: number) {
    const length = range.end - range.start;
    const end = Math.floor(Math.min(range.end + shift * length, Date.now() / 1000));
    setParams(rangeParams({ start: Math.max(0, end - zoom * length), end }));
  }

  return (
    <div class="row time-picker">
      <div class="segmented time-range">
        <button aria-label="Earlier" title="Earlier" onClick={() => move(-0.5, 1)}>
          ‹
        </button>
        <button aria-haspopup="dialog" title="Time range" onClick={() => setIsOpen(true)}>
          <span class="truncate">{describeRange(range)}</span>{" "}
          <span class="muted small">{timeZoneAbbreviation(range.end)}</span>
        </button>
        <button aria-label="Later" title="Later" disabled={range.to === "now"} onClick={() => move(0.5, 1)}>
          ›
        </button>
        <button aria-label="Zoom out" title="Zoom out" onClick={() => move(0.5, 2)}>
          −
        </button>
      </div>
      <div class="segmented">
        <button aria-label="Refresh" title="Refresh" onClick={refresh}>
          ↻
        </button>
        <select
          aria-label="Automatic refresh"
          value={period}
          onChange={(event) => setParams({ refresh: event.currentTarget.value }, { replace: true })}
        >
          {REFRESH_PERIODS.map((option) => (
            <option key={option}>{option}</option>
          ))}
        </select>
      </div>
      {isOpen && <RangeDialog range={range} onClose={() => setIsOpen(false)} />}
    </div>
  );
}

function describeRange(range: TimeRange): string {
  const isRecent = range.to === "now" && range.from.startsWith("now");
  return isRecent ? `Last ${formatDuration(range.end - range.start)}` : formatInterval(range);
}

function RangeDialog({ range, onClose }: { range: TimeRange; onClose: () => void }) {
  const keepRelative = (text: string, absolute: string) => (text.startsWith("now") ? text : absolute);
  const [from, setFrom] = useState(keepRelative(range.from, formatDateTime(range.start)));
  const [to, setTo] = useState(keepRelative(range.to, formatDateTime(range.end)));
  const typed = resolveTypedRange(from.trim(), to.trim());

  function apply(event: Event, chosen: TimeRange) {
    event.preventDefault();
    const absolute = rangeParams(chosen);
    setParams({ from: keepRelative(chosen.from, absolute.from), to: keepRelative(chosen.to, absolute.to) });
    onClose();
  }

  return (
    <Dialog title="Time range" onClose={onClose}>
      <div class="time-presets">
        {PRESETS.map((length) => resolveRange(`now-${length}`, "now")).map((preset) => (
          <button key={preset.from} aria-pressed={preset.from === range.from} onClick={(event) => apply(event, preset)}>
            {describeRange(preset)}
          </button>
        ))}
      </div>
      <form class="row inline-form" onSubmit={(event) => apply(event, typed)}>
        <label class="field">
          From
          <input value={from} onInput={(event) => setFrom(event.currentTarget.value)} />
        </label>
        <label class="field">
          To
          <input value={to} onInput={(event) => setTo(event.currentTarget.value)} />
        </label>
        <button class="primary" disabled={typed.isFallback}>
          Apply
        </button>
      </form>
      <p class="small" role="status">
        {typed.isFallback ? "One of these times does not exist, or they are in the wrong order." : describeRange(typed)}
      </p>
      <p class="muted small">
        Write <code>now-90m</code>, <code>14:00</code> or <code>2026-03-01 14:00</code>, the earlier time first. Times
        are in {timeZoneName()}.
      </p>
    </Dialog>
  );
}
