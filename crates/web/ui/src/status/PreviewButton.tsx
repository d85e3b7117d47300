// Shows a draft as visitors would see it.

import type { StatusPageDefinition } from "../api/types";
import { useData } from "../api/useData";
import { Loaded, Warnings } from "../components/Status";
import { DialogButton } from "../dashboards/DialogButton";
import { previewPage } from "./api";

const STYLE_ELEMENT = /<style>(.*?)<\/style>/s;

export function PreviewButton({ definition }: { definition: StatusPageDefinition }) {
  return (
    <DialogButton label="Preview" title="Preview">
      {() => <PagePreview definition={definition} />}
    </DialogButton>
  );
}

function PagePreview({ definition }: { definition: StatusPageDefinition }) {
  const state = useData(
    (signal) => previewPage({ ...definition, title: definition.title || "Status" }, signal),
    [definition],
  );
  return (
    <Loaded state={state}>
      {({ html, problems }) => (
        <>
          <Warnings warnings={problems} />
          <iframe
            title="The page as visitors see it"
            sandbox="allow-same-origin"
            srcdoc={html.replace(STYLE_ELEMENT, "")}
            onLoad={(event) => prepareFrame(event.currentTarget, html)}
          />
        </>
      )}
    </Loaded>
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
