// A language that is coloured word by word, without a grammar.

import { StreamLanguage } from "@codemirror/language";

/** A token has the first style whose pattern matches. */
export function tokenLanguage(styles: Record<string, RegExp>) {
  return StreamLanguage.define({
    languageData: { closeBrackets: { brackets: ["(", "[", "{", '"', "`"] } },
    token(stream) {
      const style = Object.entries(styles).find(([, pattern]) => stream.match(pattern))?.[0];
      if (!style) stream.next();
      return style ?? null;
    },
  });
}
