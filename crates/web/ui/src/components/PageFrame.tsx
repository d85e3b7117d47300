// Shows a page that the server has rendered. It can run no script.

const STYLE_ELEMENT = /<style>(.*?)<\/style>/s;

export function PageFrame({ title, html }: { title: string; html: string }) {
  return (
    <iframe
      title={title}
      sandbox="allow-same-origin"
      srcdoc={html.replace(STYLE_ELEMENT, "")}
      onLoad={(event) => prepareFrame(event.currentTarget, html)}
    />
  );
}

/** The frame inherits the content security policy, which forbids `<style>` but allows constructed sheets. */
function prepareFrame(frame: HTMLIFrameElement, html: string): void {
  const inner = frame.contentWindow as typeof window;
  const sheet = new inner.CSSStyleSheet();
  sheet.replaceSync(STYLE_ELEMENT.exec(html)?.[1] ?? "");
  inner.document.adoptedStyleSheets = [sheet];
  for (const link of inner.document.querySelectorAll("a")) link.removeAttribute("href");
}
