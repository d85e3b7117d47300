// Ouro's own routes.

import { getJson, type RequestOptions, type RouteUnder } from "./http";

export const OURO_API = "api/v1/ouro";

export const getOuro = <Route extends RouteUnder<typeof OURO_API>>(route: Route, options?: RequestOptions) =>
  getJson(`${OURO_API}/${route}`, options);
