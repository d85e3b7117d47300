// The dashboards that every tenant has.

import type { DashboardJson } from "../model/grafana";
import type { SHIPPED_IDS } from "../storage";
import { application } from "./application";
import { host } from "./host";
import { kubernetes } from "./kubernetes";
import { ouro } from "./ouro";
import { tracedService } from "./tracedService";

export const SHIPPED: Record<(typeof SHIPPED_IDS)[number], DashboardJson> = {
  application,
  "traced-service": tracedService,
  host,
  kubernetes,
  ouro,
};
