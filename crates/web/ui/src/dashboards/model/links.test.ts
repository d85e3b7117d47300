import { expect, test } from "vitest";
import { optionOf } from "../variables/interpolate";
import { listLinks } from "./links";

const scope = new Map([
  ["site", { options: [optionOf("a&b")] }],
  ["pods", { options: [optionOf("x")], isAll: true }],
  ["hosts", { options: [], isAll: true, verbatim: "web.*" }],
]);

test.each([
  ["https://wiki.example/$site", "https://wiki.example/a%26b"],
  ["/d/abc/title?orgId=1&var-app=${site}&${__url_time_range}", "id=abc&var-app=a%26b"],
  ["https://wiki.example/?${__url_time_range}", "https://wiki.example/?from=1000&to=2000"],
  ["https://wiki.example/$pods/$hosts", "https://wiki.example/x/web.*"],
  ["/d/abc?var-pods=$pods", "id=abc&var-pods=%24__all"],
  ["mailto:ops@example.org", "mailto:ops@example.org"],
  ["d/abc?${__all_variables}", "id=abc&var-site=a%26b&var-pods=%24__all&var-hosts=%24__all"],
  ["/d/abc?${pods:queryparam}", "id=abc&var-pods=%24__all"],
  ["/d/abc?var-app=${__field.labels.app}", undefined],
  ["/explore", undefined],
  ["javascript:alert(1)", undefined],
])("%s leads to %s", (url, expected) => {
  const [link] = listLinks({ links: [{ title: "More", url }] }, scope, { start: 1, end: 2 });
  expect(link && ("url" in link ? link.url : link.params.toString())).toBe(expected);
});
