// The links to the pages. Those that are rarely needed are in a menu, and on a telephone some more.

import { useLayoutEffect, useRef } from "preact/hooks";
import type { PageEntry } from "./pages";
import { pageUrl } from "./router";

const ALWAYS_IN_BAR: string[] = ["", "logs", "metrics", "traces", "dashboards", "alerts"];
const IN_WIDE_BAR: string[] = ["changes", "errors", "usage"];

export function PageLinks({ pages, current }: { pages: PageEntry[]; current?: PageEntry }) {
  const menu = useRef<HTMLDetailsElement>(null);
  useLayoutEffect(() => {
    const closeOnClick = ({ target }: MouseEvent) => {
      if (!menu.current!.querySelector("summary")!.contains(target as Node)) menu.current!.open = false;
    };
    addEventListener("click", closeOnClick);
    return () => removeEventListener("click", closeOnClick);
  }, []);

  function closeOnEscape(event: KeyboardEvent) {
    if (event.key !== "Escape") return;
    menu.current!.open = false;
    menu.current!.querySelector("summary")!.focus();
  }

  // The style sheet shows each link of `IN_WIDE_BAR` in one of its two places.
  const renderLink = ({ name, title }: PageEntry) => (
    <a
      key={name}
      class={IN_WIDE_BAR.includes(name) ? "if-room" : undefined}
      href={pageUrl(name)}
      aria-current={name === current?.name ? "page" : undefined}
    >
      {title}
    </a>
  );
  return (
    <nav aria-label="Pages">
      {pages.filter(({ name }) => ALWAYS_IN_BAR.includes(name) || IN_WIDE_BAR.includes(name)).map(renderLink)}
      <details ref={menu} class="more-pages" onKeyDown={closeOnEscape}>
        <summary>More</summary>
        <div class="card">{pages.filter(({ name }) => !ALWAYS_IN_BAR.includes(name)).map(renderLink)}</div>
      </details>
    </nav>
  );
}
