// What a row shows of structured lines.

import { expect, test } from "vitest";
import { digestLine } from "./digest";

const REQUEST = { request_method: "GET", request_path: "/cart", request_status: "500" };

test.for([
  [
    '{"level":50,"time":1,"pid":7,"order":12345678901234567890,"err":{"type":"E"},"msg":"a b"}',
    "err_type=E order=12345678901234567890 pid=7",
  ],
  ['{"@timestamp":"t","log.level":"INFO","event":"e","message":"a b","ids":[1]}', "event=e ids_0=1"],
  ['time=1 level=ERROR msg="a b" url=/?a=b empty= err="no route"', 'err="no route" url=/?a=b'],
])("the message comes first, and then the error: %s", ([text, fields]) => {
  expect(digestLine({ text, metadata: {} })).toEqual({ request: "", message: "a b", fields });
});

test("a request is not repeated, and what is searched comes first", () => {
  const text = '{"req":{"method":"GET","url":"/cart"},"status":500,"size":500,"pid":7,"user":"ada"}';
  const digest = digestLine({ text, metadata: REQUEST }, { hits: /(ada)/, comparedFields: ["pid"] });
  expect(digest).toEqual({ request: "GET /cart 500", message: "", fields: "pid=7 user=ada size=500" });
});

test.for(["", "{}", '{"msg":"cut', '{"level":"info"}', '{"a":1}', "retrying with msg=a"])(
  "%j stays as it is",
  (text) => {
    expect(digestLine({ text, metadata: {} })).toBeNull();
  },
);
