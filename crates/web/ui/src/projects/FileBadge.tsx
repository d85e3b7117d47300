// Marks an item that a project file declares.

import { useEffect, useState } from "preact/hooks";
import type { ProjectRecord } from "../api/types";
import { ExternalLink } from "../components/ExternalLink";
import { useSession } from "../shell/session";
import { describeSource, findProject, type ItemKind, loadProjects, repositoryUrl } from "./itemSource";

interface FileBadgeProps {
  kind: ItemKind;
  id: string;
  /** By default the tenant in the URL. `null` is for an item that can span tenants. */
  tenant?: string | null;
}

export function FileBadge({ kind, id, tenant }: FileBadgeProps) {
  const project = findProject(useProjects(tenant), kind, id);
  if (!project) return null;

  const url = repositoryUrl(project.repository);
  return (
    <span class="badge from-file" title={describeSource(project)}>
      {url ? <ExternalLink href={url}>From a file</ExternalLink> : "From a file"}
    </span>
  );
}

/** Unlike `useData`, it shows no progress, because no page waits for a badge. */
function useProjects(named?: string | null): ProjectRecord[] {
  const session = useSession(named ?? undefined);
  const tenant = named === null ? null : session.tenant;
  const isReadable = session.is_admin || session.tenants.some(({ name }) => name === tenant);
  const canLoad = tenant === null || (isReadable && !session.hasSeveralTenants);
  const [loaded, setLoaded] = useState<{ tenant: string | null; records: ProjectRecord[] }>();

  useEffect(() => {
    let isWanted = true;
    if (canLoad) void loadProjects(tenant).then((records) => isWanted && setLoaded({ tenant, records }));
    return () => void (isWanted = false);
  }, [tenant, canLoad]);
  return loaded?.tenant === tenant ? loaded.records : [];
}
