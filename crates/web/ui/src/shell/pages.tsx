// The pages, and how their code is loaded.

import type { ComponentType } from "preact";
import { useErrorBoundary } from "preact/hooks";
import { useData } from "../api/useData";
import { ErrorNotice, Loading } from "../components/Status";
import { HomePage } from "../home/HomePage";
import type { PageName } from "./router";
import type { TenantSession } from "./session";

type PageLoader = () => Promise<ComponentType>;

export interface PageEntry {
  name: PageName;
  title: string;
  load: PageLoader;
  defaultRefresh?: string;
  /** Whether the top bar links to the page; by default it does. */
  isListed?: (session: TenantSession) => boolean;
  /** The page has no use for the time picker. */
  isTimeless?: boolean;
  /** Whether the page cannot show several tenants together; by default it can. */
  needsOneTenant?: (params: URLSearchParams) => boolean;
}

export const PAGES: PageEntry[] = [
  { name: "", title: "Home", load: async () => HomePage, defaultRefresh: "10s" },
  { name: "changes", title: "What changed?", load: async () => (await import("../changes/ChangesPage")).ChangesPage },
  {
    name: "errors",
    title: "Errors",
    load: async () => (await import("../errors/ErrorsPage")).ErrorsPage,
    needsOneTenant: () => true,
  },
  { name: "logs", title: "Logs", load: async () => (await import("../logs/LogsPage")).LogsPage },
  { name: "metrics", title: "Metrics", load: async () => (await import("../metrics/MetricsPage")).MetricsPage },
  { name: "traces", title: "Traces", load: async () => (await import("../traces/TracesPage")).TracesPage },
  {
    name: "dashboards",
    title: "Dashboards",
    load: async () => (await import("../dashboards/DashboardsPage")).DashboardsPage,
  },
  {
    name: "alerts",
    title: "Alerts",
    load: async () => (await import("../alerts/AlertsPage")).AlertsPage,
    needsOneTenant: () => true,
    defaultRefresh: "10s",
  },
  { name: "usage", title: "Use and cost", load: async () => (await import("../usage/UsagePage")).UsagePage },
  {
    name: "reports",
    title: "Reports",
    load: async () => (await import("../usage/ReportsPage")).ReportsPage,
    isListed: () => false,
    isTimeless: true,
  },
  {
    name: "services",
    title: "Services",
    load: async () => (await import("../services/ServicesPage")).ServicesPage,
    needsOneTenant: () => true,
    isTimeless: true,
  },
  {
    name: "figures",
    title: "Figures",
    load: async () => (await import("../figures/FiguresPage")).FiguresPage,
    needsOneTenant: () => true,
    isTimeless: true,
  },
  {
    name: "status",
    title: "Status pages",
    load: async () => (await import("../status/StatusPages")).StatusPages,
    isListed: ({ tenants }) => tenants.some(({ can_manage }) => can_manage),
    isTimeless: true,
  },
  {
    name: "people",
    title: "People",
    load: async () => (await import("../people/PeoplePage")).PeoplePage,
    needsOneTenant: () => true,
    isListed: ({ user, canManage }) => user !== null && canManage,
    isTimeless: true,
  },
  {
    name: "operator",
    title: "Operator",
    load: async () => (await import("../operator/OperatorPage")).OperatorPage,
    isListed: ({ is_admin }) => is_admin,
    isTimeless: true,
  },
];

export const loadPublicPage: PageLoader = async () => (await import("../dashboards/PublicPage")).PublicPage;

export function LazyPage({ load }: { load: PageLoader }) {
  const { data: Page, error } = useData(load, [load]);
  const [crash] = useErrorBoundary((thrown) => console.error(thrown));
  if (error ?? crash) return <ErrorNotice error={error ?? crash} onRetry={() => location.reload()} />;
  return Page ? <Page /> : <Loading />;
}
