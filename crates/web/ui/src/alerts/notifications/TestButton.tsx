// Sends a test notification, and shows what became of it.

import { useState } from "preact/hooks";
import type { ReceiverTest } from "../../api/types";
import { isRepeatedClick } from "../../components/doubleClick";
import { ErrorNotice } from "../../components/Status";
import { useSession } from "../../shell/session";
import { sendTest } from "./config";
import { kindTitle } from "./destinations";

type TestState = Awaited<ReturnType<typeof sendTest>> | Error | "busy";

/** Place it in a `row`. In a form, it sends only if the form is valid. */
export function TestButton({ request, class: className }: { request: () => ReceiverTest; class?: string }) {
  const [state, setState] = useState<TestState>([]);
  if (!useSession().canManage) return null;

  async function send(form: HTMLFormElement | null) {
    if (state === "busy" || form?.reportValidity() === false) return;
    setState("busy");
    setState(await sendTest(request()).catch((error: Error) => error));
  }

  return (
    <>
      <button
        type="button"
        class={className}
        onClick={(event) => isRepeatedClick(event) || send(event.currentTarget.form)}
      >
        Send a test
      </button>
      <div class="stack test-outcomes" role="status">
        {state === "busy" && <p class="notice">Sending…</p>}
        {state instanceof Error && <ErrorNotice error={state} />}
        {Array.isArray(state) &&
          state.map(({ integration, error }) => (
            <p class={error ? "notice error" : "notice ok"}>
              {kindTitle(integration)}: {error ? `the test failed: ${error}` : "the test was delivered."}
            </p>
          ))}
      </div>
    </>
  );
}
