// A link to an address that comes from data or settings.

import type { ComponentChildren } from "preact";

interface ExternalLinkProps {
  href: string;
  class?: string;
  children: ComponentChildren;
}

/** Shows only the text unless the scheme is HTTP, HTTPS or `mailto`. */
export function ExternalLink({ href, class: className, children }: ExternalLinkProps) {
  if (!/^(https?:\/\/|mailto:)/i.test(href)) return <>{children}</>;
  return (
    <a href={href} class={className} target="_blank" rel="noreferrer">
      <span>
        {children}
        <span aria-hidden="true">&nbsp;↗</span>
      </span>
    </a>
  );
}
