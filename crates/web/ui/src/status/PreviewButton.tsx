// Shows a draft as visitors would see it.

import type { StatusPageDefinition } from "../api/types";
import { useData } from "../api/useData";
import { PageFrame } from "../components/PageFrame";
import { Loaded, Warnings } from "../components/Status";
import { DialogButton } from "../dashboards/DialogButton";
import { previewPage } from "./api";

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
          <PageFrame title="The page as visitors see it" html={html} />
        </>
      )}
    </Loaded>
  );
}
