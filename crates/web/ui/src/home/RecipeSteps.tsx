// Commands and settings, each with a hint and a button that copies it.

import { Fragment } from "preact";
import { CopyButton } from "../components/CopyButton";
import type { RecipeStep } from "./recipes";

export function RecipeSteps({ steps }: { steps: RecipeStep[] }) {
  return steps.map(({ hint, text }) => (
    <Fragment key={hint}>
      <div class="row">
        <p class="grow">{hint}</p>
        <CopyButton text={text} />
      </div>
      <pre class="code-block">{text}</pre>
    </Fragment>
  ));
}
