// Changes of receivers keep the rest of a configuration.

import { expect, test } from "vitest";
import type { TenantConfig } from "../../api/types";
import { destinationsOf, findDefault, withDestinations, withoutReceiver, withReceiver } from "./config";
import { withField } from "./destinations";

const hook = (name: string) => ({ name, webhook_configs: [{ url: `https://example.org/${name}`, max_alerts: 3 }] });
const labelRoute = (name: string) => ({ receiver: name, matchers: [`notify="${name}"`] });

const WRITTEN: TenantConfig = {
  global: { smtp_auth_password: "secret" },
  route: { receiver: "a", group_wait: "1s", routes: [{ match: { x: "y" }, routes: [{ receiver: "b" }] }] },
  receivers: [hook("a"), hook("b")],
  inhibit_rules: [{ equal: ["host"] }],
};

test("the first receiver makes a whole configuration", () => {
  expect(withReceiver(null, hook("a"), true)).toEqual({
    route: { receiver: "a", group_by: ["alertname"], routes: [labelRoute("a")] },
    receivers: [hook("a")],
  });
});

test("adding and deleting a receiver leaves the configuration as it was", () => {
  const added = withReceiver(WRITTEN, hook("c"), false);
  expect(added.route.routes).toEqual([labelRoute("c"), ...WRITTEN.route.routes!]);
  expect(withReceiver(added, hook("c"), false)).toEqual(added);
  expect(withoutReceiver(added, "c")).toEqual(WRITTEN);
});

test("the root route always has a receiver, and no receiver loses its last route", () => {
  const { route } = withReceiver(WRITTEN, hook("c"), true);
  expect([route.receiver, route.routes![0]]).toEqual(["c", labelRoute("a")]);
  expect(withReceiver(WRITTEN, hook("a"), false).route.receiver).toBe("nobody");
  expect(withoutReceiver(withReceiver(null, hook("nobody"), true), "nobody").receivers).toEqual([{ name: "nobody_" }]);
  expect(() => withoutReceiver(WRITTEN, "b")).toThrow("A route sends alerts to b");
});

test("fields that the form does not show stay", () => {
  const unknown = { name: "a", labels: { team: "web" }, webex_configs: [{ room_id: "r" }] };
  const mixed = { ...hook("a"), ...unknown };
  expect(withDestinations(mixed, destinationsOf(mixed))).toEqual(mixed);
  expect(withDestinations(mixed, [])).toEqual(unknown);
  // It notifies someone, so it cannot stand for "no default".
  const both = { route: { receiver: "b" }, receivers: [unknown, hook("b")] };
  expect(withReceiver(both, hook("b"), false).route.receiver).toBe("nobody");
  const fields = { http_config: { tls_config: { ca: "pem" } } };
  const withToken = withField(fields, "http_config.authorization.credentials", "t");
  expect(withToken).toEqual({ http_config: { ...fields.http_config, authorization: { credentials: "t" } } });
  expect(withField(withToken, "http_config.authorization.credentials", "")).toEqual(fields);
});

test("alerts that name no receiver go to the default, to nobody, or where routes decide", () => {
  const listed = (...names: string[]) => names.map((name) => ({ name, integrations: ["webhook"] }));
  const both = withReceiver(withReceiver(null, hook("a"), true), hook("b"), false);
  expect(findDefault(both, listed("a", "b"))).toBe("a");
  expect(findDefault(withoutReceiver(both, "a"), listed("b"))).toBeNull();
  expect(findDefault(withoutReceiver(both, "a"), listed("b", "of the operator"))).toBeUndefined();
  expect(findDefault(WRITTEN, listed())).toBeUndefined();
  expect([findDefault(undefined, listed("a")), findDefault(null, listed())]).toEqual([undefined, null]);
});
