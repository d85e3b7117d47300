// What the forms for all kinds of public links have in common.

import { useState } from "preact/hooks";
import type { IssuedLink } from "../../api/types";
import { CopyButton } from "../../components/CopyButton";
import { ExternalLink } from "../../components/ExternalLink";
import { plural } from "../../format/number";
import { formatDateTime } from "../../format/time";

const LIFETIME_DAYS = [1, 7, 30, 90, 365];
const DEFAULT_LIFETIME_DAYS = 30;

/** Its value has the name `lifetime`. */
export function LifetimeField() {
  const [chosen, setChosen] = useState(DEFAULT_LIFETIME_DAYS);
  return (
    <label class="field">
      Expires in
      <select name="lifetime" value={chosen} onChange={(event) => setChosen(Number(event.currentTarget.value))}>
        {LIFETIME_DAYS.map((days) => (
          <option value={days}>{plural(days, "day")}</option>
        ))}
      </select>
    </label>
  );
}

export const expiryAfter = (lifetime: string) => Math.floor(Date.now() / 1000) + Number(lifetime) * 86_400;

export function CreatedLink({ link }: { link: IssuedLink }) {
  // Browsers do not send the fragment, so the secret stays out of access logs.
  const url = new URL(`public#${link.secret}`, location.href).href;
  return (
    <>
      <p role="status">
        Copy the link now: it is shown only once. It works until {formatDateTime(link.expires)}, unless you revoke it in
        the list of links.
      </p>
      <div class="row">
        <input class="grow mono" aria-label="Public link" readOnly value={url} ref={(input) => input?.select()} />
        <CopyButton text={url} class="primary" />
        <ExternalLink href={url}>Open</ExternalLink>
      </div>
    </>
  );
}
