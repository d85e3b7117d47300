// Says that a search reads every line, and offers whole words if they would spare that.

import { findFullScan } from "./fullScan";
import type { LogQuery } from "./query";

export function FullScanHint({ query, onWholeWords }: { query: LogQuery; onWholeWords: () => void }) {
  const scan = findFullScan(query);
  if (!scan) return null;
  return (
    <p class="row small muted log-scan-hint" role="note">
      This search has to read every line.
      {scan.isFixedByWholeWords ? (
        <button type="button" class="small" onClick={onWholeWords}>
          Search whole words, which is faster
        </button>
      ) : (
        " A word of five letters or an id makes it faster."
      )}
    </p>
  );
}
