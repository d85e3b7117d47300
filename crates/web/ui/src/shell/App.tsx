// The frame around the pages: it loads the session and settles the tenant before any page renders.

import "./shell.css";
import { useLayoutEffect } from "preact/hooks";
import { serverUrl } from "../api/http";
import { missingRows } from "../api/partial";
import { activeLoads, useData } from "../api/useData";
import { Empty, Loaded, Loading } from "../components/Status";
import { LazyPage, loadPublicPage, type PageEntry, PAGES } from "./pages";
import { currentUrl, pageUrl, route, setParams, useParams } from "./router";
import { loadSession, useSession } from "./session";
import { useStore } from "./store";
import { chooseTenant, isTenantName, splitTenants } from "./tenants";
import { useTimeRange } from "./timeRange";
import { TopBar } from "./TopBar";

export function App() {
  const isPublic = useStore(route).page === "public";
  return (
    <>
      <Progress />
      {isPublic ? (
        <main class="stack">
          <LazyPage load={loadPublicPage} />
        </main>
      ) : (
        <WithSession />
      )}
    </>
  );
}

function Progress() {
  return useStore(activeLoads) > 0 ? <div class="progress" /> : null;
}

function WithSession() {
  return <Loaded state={useData(loadSession, [])}>{() => <Frame />}</Loaded>;
}

function Frame() {
  const { tenant, is_exposed } = useSession();
  const { page: name } = useStore(route);
  const { isFallback } = useTimeRange();
  const page = PAGES.find((entry) => entry.name === name);
  useLayoutEffect(() => {
    document.title = [page?.title, tenant, "Ouro"].filter(Boolean).join(" · ");
    missingRows.set([]);
  }, [page, tenant]);

  return (
    <>
      <TopBar page={page} />
      <main class="stack" tabIndex={-1}>
        {is_exposed && (
          <p class="notice warning">
            <span>
              Anyone who reaches this address can read and write the data of all tenants. To require a sign-in, start
              Ouro with <code>--access tokens</code>.
            </span>
          </p>
        )}
        <MissingRows />
        {isFallback && <p class="notice warning">The link has an invalid time range, so this is the last hour.</p>}
        {!page && (
          <Empty title="There is no such page">
            <a href={pageUrl("")}>Go to Home</a>
          </Empty>
        )}
        {page && (tenant ? <TenantPage key={`${name} ${tenant}`} page={page} /> : <TenantRedirect />)}
      </main>
    </>
  );
}

function MissingRows() {
  const causes = [...new Set(useStore(missingRows).flat())];
  if (causes.length === 0) return null;
  return (
    <details class="notice warning missing-rows">
      <summary>Some data is missing, so numbers and lists on this page may be incomplete.</summary>
      {causes.map((cause) => (
        <div key={cause}>{cause}</div>
      ))}
    </details>
  );
}

function TenantPage({ page }: { page: PageEntry }) {
  const { tenant, hasSeveralTenants } = useSession();
  const params = useParams();
  const invalid = splitTenants(tenant).find((name) => !isTenantName(name));
  if (invalid) {
    return (
      <Empty title={`“${invalid}” is not the name of a tenant`}>
        A name has only the letters A to Z, digits and <code>!-_.*'()</code>. Choose a tenant above.
      </Empty>
    );
  }
  if (!hasSeveralTenants || !page.needsOneTenant?.(params)) return <LazyPage load={page.load} />;
  return (
    <Empty title={`${page.title} belong to one tenant`}>
      <p class="row tenant-links">
        Show those of
        {splitTenants(tenant).map((name) => (
          <a key={name} class="button" href={currentUrl({ tenant: name })}>
            {name}
          </a>
        ))}
      </p>
    </Empty>
  );
}

function TenantRedirect() {
  const session = useSession();
  const { data: tenant, isLoading } = useData((signal) => chooseTenant(session, signal), []);
  useLayoutEffect(() => {
    if (tenant) setParams({ tenant }, { replace: true });
  }, [tenant]);

  if (isLoading || tenant) return <Loading />;
  return (
    <Empty title="You may not read any tenant yet">
      Ask an administrator to give your group the right <code>read</code>.{" "}
      <a href={serverUrl("auth")}>See your rights</a>
    </Empty>
  );
}
