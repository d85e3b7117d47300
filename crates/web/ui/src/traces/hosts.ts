// The host of an outgoing call, whose span is often named only "GET".

import type { OtlpAttribute } from "../api/types";
import { attributeText } from "./values";

const URL_KEYS = ["url.full", "http.url"];
const HOST_KEYS = ["server.address", "net.peer.name", "http.host", "peer.service"];

/** The stage of TraceQL that adds what `targetOf` reads. */
export const SELECT_TARGET = `select(${[...URL_KEYS, ...HOST_KEYS].map((key) => `span.${key}`).join()})`;

/** Leaves out credentials and the query. */
export function targetOf(attributes?: OtlpAttribute[]) {
  const url = attributeText(attributes, ...URL_KEYS);
  const [, host, path = ""] = /^\w+:\/\/(?:[^/?#]*@)?([^/?#]+)([^?#]*)/.exec(url) ?? [];
  return { host: host ?? attributeText(attributes, ...HOST_KEYS), path };
}
