// How far a long search has come, with a button that stops or repeats it.

import { formatBytes, plural } from "../format/number";
import type { UnfinishedSearch } from "./useLines";

interface SearchStatusProps {
  search: UnfinishedSearch;
  isRunning: boolean;
  onRepeat: () => void;
}

export function SearchStatus({ search, isRunning, onRepeat }: SearchStatusProps) {
  const { searched, bytes, lines, stop } = search;
  return (
    <div class="row log-progress">
      <button type="button" class="small" onClick={isRunning ? stop : onRepeat}>
        {isRunning ? "Stop" : "Search again"}
      </button>
      <strong role="status">{isRunning ? "Searching…" : "Stopped: lines may be missing"}</strong>
      {isRunning && searched !== null && <progress aria-label="Searched" value={searched} />}
      <span class="muted">
        {searched !== null && `${Math.floor(100 * searched)}% searched · `}
        {formatBytes(bytes)} read · {plural(lines.length, "line")} so far
      </span>
    </div>
  );
}
