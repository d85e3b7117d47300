// What a row shows of structured lines.

import { expect, test } from "vitest";
import type { Labels } from "../api/types";
import { digestLine } from "./digest";

const REQUEST = { request_method: "GET", request_path: "/cart", request_status: "500" };

const structured = (fields: Labels, metadata: Labels = {}) => ({ fields, metadata, hasOnlyFields: true });

test.for<[Labels, string]>([
  [{ level: "50", time: "1", pid: "7", order: "1", err_type: "E", msg: "a b" }, "err_type=E order=1 pid=7"],
  [{ _timestamp: "t", log_level: "INFO", event: "e", message: "a b", ids: "[1]" }, "event=e ids=[1]"],
  [{ level_extracted: "ERROR", msg: "a b", url: "/?a=b", err: "no route" }, 'err="no route" url=/?a=b'],
])("the message comes first, and then the error: %j", ([found, fields]) => {
  expect(digestLine(structured(found))).toEqual({ request: "", message: "a b", fields });
});

test("a request is not repeated, and what is searched comes first", () => {
  const found = { req_method: "GET", req_url: "/cart", status: "500", size: "500", pid: "7", user: "ada" };
  const digest = digestLine(structured(found, REQUEST), { hits: /(ada)/, comparedFields: ["pid"] });
  expect(digest).toEqual({ request: "GET /cart 500", message: "", fields: "pid=7 user=ada size=500" });
});

test.for([
  structured({}),
  structured({ level: "info" }),
  structured({ a: "1" }),
  { fields: { msg: "a" }, metadata: {} },
])("%j stays as it is", (line) => expect(digestLine(line)).toBeNull());
