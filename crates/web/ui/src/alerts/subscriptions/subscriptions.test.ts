// The titles of subscriptions.

import { expect, test } from "vitest";
import type { Subscription } from "../../api/types";
import { addTitles } from "./subscriptions";

test("no two subscriptions of one owner look alike", () => {
  const chat = (name: string, owner = "ada") => ({ kind: "slack", target: null, name, owner }) as Subscription;
  const mail = { ...chat(""), kind: "mail", target: "a@example.org" } as const;
  const titles = addTitles([chat(""), chat("#ops"), chat(""), chat("", "bob"), mail]).map(({ title }) => title);
  expect(titles).toEqual(["Slack (1)", "Slack #ops", "Slack (2)", "Slack", "a@example.org"]);
});
