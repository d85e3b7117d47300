// The links of the setting `web.suggestions`.

import { ExternalLink } from "../components/ExternalLink";
import { useSession } from "../shell/session";

export function Suggestions() {
  const { suggestions = [] } = useSession();
  if (suggestions.length === 0) return null;
  return (
    <nav class="home-suggestions" aria-label="Suggestions">
      {suggestions.map(({ title, text, url }) => (
        <div key={title} class="card">
          <strong>
            {/* A relative address keeps the path prefix of a proxy. */}
            {url.startsWith("/") ? <a href={`..${url}`}>{title}</a> : <ExternalLink href={url}>{title}</ExternalLink>}
          </strong>
          <p class="muted small">{text}</p>
        </div>
      ))}
    </nav>
  );
}
