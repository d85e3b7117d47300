// How to send data, for this address, tenant and access mode.

import { serverUrl } from "../api/http";
import { Choice } from "../components/Choice";
import { setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { RecipeSteps } from "./RecipeSteps";
import { pushTenant, RECIPES, TOKEN_FILE } from "./recipes";
import { SentryDsn } from "./SentryDsn";

const LOOPBACK_URL = /\/\/(localhost|127\.[\d.]+|\[::1\])([:/]|$)/;

const SENTRY = "sentry";
const ALL_SOURCES = Object.keys(RECIPES).flatMap((name) => (name === "django" ? [SENTRY, name] : name));

/** `sources` are names of recipes, or `sentry`. The first is shown until the visitor chooses another. */
export function SendYours({ sources = ALL_SOURCES }: { sources?: string[] }) {
  const session = useSession();
  const requested = useParams().get("send") ?? "";
  const source = sources.includes(requested) ? requested : sources[0];
  const url = (session.push_url ?? serverUrl("")).replace(/\/$/, "");
  const target = { url, tenant: pushTenant(session.tenant), needsToken: session.user !== null };

  return (
    <section class="card stack send-yours" aria-label="Send your data">
      <h2>Send your data</h2>
      <Choice
        label="Source"
        options={Object.fromEntries(
          sources.map((name) => [name, name === SENTRY ? "Sentry SDK" : RECIPES[name].title]),
        )}
        value={source}
        onChange={(send) => setParams({ send }, { replace: true })}
      />
      {target.needsToken && source !== SENTRY && (
        <p>
          First, {session.canManage ? <a href={serverUrl("auth")}>create a token</a> : "ask for a token"} with the right{" "}
          <code>write</code> for the tenant {target.tenant}, and save it as <code>{TOKEN_FILE}</code>.
        </p>
      )}
      {source === SENTRY ? (
        <SentryDsn key={target.tenant} target={target} />
      ) : (
        <RecipeSteps steps={RECIPES[source].steps(target)} />
      )}
      {LOOPBACK_URL.test(url) && (
        <p class="muted small">
          This address works only on this machine. For containers and other machines, start Ouro with{" "}
          <code>--listen 0.0.0.0:3100 --access tokens</code> and open this page by the machine's name.
        </p>
      )}
    </section>
  );
}
