// The saved versions of a dashboard. Restoring one saves it as a new version, so it can be undone in the same way.

import { useState } from "preact/hooks";
import { useData } from "../../api/useData";
import { isRepeatedClick } from "../../components/doubleClick";
import { ErrorNotice, Loaded } from "../../components/Status";
import { formatAgo, formatDateTime } from "../../format/time";
import { shortName } from "../../people/shortName";
import { useSession } from "../../shell/session";
import type { DashboardJson } from "../model/grafana";
import { listVersions, readVersion, updateDashboard } from "../storage";

interface VersionListProps {
  id: string;
  /** Gets a version to show without saving it. */
  onOpen: (json: DashboardJson) => void;
  onRestored: (json: DashboardJson, notice: string) => void;
}

export function VersionList({ id, onOpen, onRestored }: VersionListProps) {
  const versions = useData((signal) => listVersions(id, signal), []);
  const hasAccounts = useSession().user !== null;
  const [error, setError] = useState<Error>();

  async function restore(version: number) {
    const json = await readVersion(id, version);
    const message = `Restored version ${version}`;
    onRestored(await updateDashboard(id, () => json, message), `${message}.`);
  }

  return (
    <Loaded state={versions}>
      {(list) => (
        <>
          {error && <ErrorNotice error={error} />}
          <ol class="dash-versions">
            {list.map(({ version, saved, author, message }, index) => (
              <li class="row" aria-label={`Version ${version}`}>
                <div class="grow">
                  <p>
                    <b>{version}</b> {message}
                  </p>
                  <p class="muted small" title={formatDateTime(saved)}>
                    {formatAgo(saved)}
                    {hasAccounts && author && ` by ${shortName(author)}`}
                  </p>
                </div>
                {index === 0 ? (
                  <span class="badge">current</span>
                ) : (
                  <>
                    <button type="button" onClick={() => readVersion(id, version).then(onOpen, setError)}>
                      Preview
                    </button>
                    <button
                      type="button"
                      onClick={(event) => isRepeatedClick(event) || restore(version).catch(setError)}
                    >
                      Restore
                    </button>
                  </>
                )}
              </li>
            ))}
          </ol>
        </>
      )}
    </Loaded>
  );
}
