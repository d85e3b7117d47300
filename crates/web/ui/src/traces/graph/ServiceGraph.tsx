// Which service calls which, as a drawing and as a table. Each figure leads to its traces.

import "./graph.css";
import { useMemo, useState } from "preact/hooks";
import { useData } from "../../api/useData";
import { Empty, Loaded, Warnings } from "../../components/Status";
import { formatCount, formatPercent } from "../../format/number";
import { formatDuration } from "../../format/time";
import { shortText } from "../../logs/spans";
import { currentUrl, route, useParams } from "../../shell/router";
import { useTimeRange } from "../../shell/timeRange";
import { serviceDashboardUrl } from "../links";
import { filterQuery, parseFilter, type SpanFilter } from "../query";
import { formatRate, loadTraffic, type ServiceCall, type ServiceTraffic, type Traffic } from "./calls";
import { type GraphBox, layOut } from "./layout";

const FIRST_CALLS = 20;
const MAX_CALLS = 500;
const PAGE_MARGIN_PIXELS = 70;
/** As on Home. */
const MIN_FAILING_SHARE = 0.05;
const CONNECTIONS: Record<string, string> = { database: "database", messaging_system: "queue" };

const tracesUrl = (spans: SpanFilter) => currentUrl({ query: filterQuery(spans), view: "traces", more: null });
function graphUrl(service?: string): string {
  const onlyErrors = parseFilter(route.value.params.get("query") ?? "")?.onlyErrors;
  return currentUrl({ query: filterQuery({ service, onlyErrors, others: [] }), more: null });
}

const toneOf = (traffic?: Traffic) => (traffic && traffic.failedShare >= MIN_FAILING_SHARE ? "error" : "");
const endsOf = ({ client, server }: ServiceCall): [string, string] => [client, server];

function boxStyle({ left, top, width, height }: GraphBox, isTransposed: boolean) {
  const box = isTransposed ? { left: top, top: left, width: height, height: width } : { left, top, width, height };
  return Object.fromEntries(Object.entries(box).map(([key, pixels]) => [key, `${pixels}px`]));
}

export function ServiceGraph({ filter }: { filter: SpanFilter }) {
  const { service, onlyErrors, operation, slowerThan, others } = filter;
  if (!operation && !slowerThan && others.length === 0) return <LoadedGraph filter={filter} />;
  return (
    <Empty title="The graph cannot follow these conditions">
      Its calls are counted only by service and by failure.{" "}
      <a href={currentUrl({ query: filterQuery({ service, onlyErrors, others: [] }) })}>Remove the other conditions</a>
    </Empty>
  );
}

function LoadedGraph({ filter }: { filter: SpanFilter }) {
  const range = useTimeRange();
  return (
    <Loaded state={useData((signal) => loadTraffic(range, signal), [range])}>
      {({ warnings, ...traffic }) => (
        <section class="card stack" aria-label="Service graph">
          <Warnings warnings={warnings} />
          <FilteredGraph {...traffic} filter={filter} />
        </section>
      )}
    </Loaded>
  );
}

function FilteredGraph({ services, calls, filter: { service, onlyErrors } }: ServiceTraffic & { filter: SpanFilter }) {
  const limit = useParams().has("more") ? MAX_CALLS : FIRST_CALLS;
  const matches = (names: string[], { failedShare }: Traffic) =>
    (!service || names.includes(service)) && (!onlyErrors || failedShare > 0);
  const matching = calls.filter((call) => matches(endsOf(call), call));
  const connected = new Set(matching.flatMap(endsOf));
  const lone = [...services].flatMap(([name, traffic]) =>
    !connected.has(name) && matches([name], traffic) ? name : [],
  );

  const shown = matching.slice(0, limit);
  // The order of names keeps the drawing still when rates change.
  const names = [...new Set([...shown.flatMap(endsOf).toSorted(), ...lone.slice(0, limit).toSorted()])];
  if (names.length === 0) return <Empty title="No calls">Remove a condition, or choose a longer time range.</Empty>;

  return (
    <>
      <p class="muted">
        {service ? (
          <>
            The calls from and to {shortText(service)}. <a href={graphUrl()}>All services</a>
            {services.has(service) && (
              <>
                {" "}
                · <a href={serviceDashboardUrl(service)}>Dashboard</a>
              </>
            )}
          </>
        ) : (
          "Choose a service for its neighbours, or a figure for its traces."
        )}
      </p>
      {Math.max(matching.length, lone.length) > limit && (
        <p role="status">
          {formatCount(names.length)} of {formatCount(connected.size + lone.length)} services, with the calls that fail
          most and the busiest.{" "}
          {limit < MAX_CALLS && <a href={currentUrl({ more: 1 })}>Show up to {MAX_CALLS} calls</a>}
        </p>
      )}
      <Drawing key={service} names={names} services={services} calls={shown} />
      {shown.length > 0 && <CallTable calls={shown} />}
    </>
  );
}

function Drawing({ names, services, calls }: ServiceTraffic & { names: string[] }) {
  const [pointed, setPointed] = useState<string>();
  const edges = calls
    .filter(({ client, server }) => client !== server)
    .toSorted((a, b) => a.server.localeCompare(b.server) || a.client.localeCompare(b.client));
  const { nodes, routes, width, height, isTransposed } = useMemo(
    () => layOut(names, edges.map(endsOf), innerWidth - PAGE_MARGIN_PIXELS),
    [names, calls],
  );
  const isDimmed = (call: ServiceCall) => pointed !== undefined && !endsOf(call).includes(pointed);
  const inReadingOrder = [...nodes].toSorted(([, a], [, b]) => a.left - b.left || a.top - b.top);

  return (
    <div class="service-graph scroll">
      <div style={boxStyle({ left: 0, top: 0, width, height }, isTransposed)}>
        <svg width="100%" height="100%" aria-hidden="true">
          <marker id="call-arrow" orient="auto" markerUnits="userSpaceOnUse" overflow="visible">
            <path d="M1 0l-8 4v-8z" />
          </marker>
          {edges.map((call, index) => (
            <path
              d={routes[index].path}
              transform={isTransposed ? "matrix(0 1 1 0 0 0)" : undefined}
              class={toneOf(call)}
              opacity={isDimmed(call) ? 0.15 : 1}
              stroke-dasharray={call.connection === "messaging_system" ? 4 : 0}
              marker-end="url(#call-arrow)"
            />
          ))}
        </svg>
        {inReadingOrder.map(([name, box]) => (
          <div
            key={name}
            class={`service-node ${toneOf(services.get(name))}`}
            role="group"
            aria-label={shortText(name)}
            style={boxStyle(box, isTransposed)}
            onPointerEnter={() => setPointed(name)}
            onPointerLeave={() => setPointed(undefined)}
            onFocusIn={() => setPointed(name)}
            onFocusOut={() => setPointed(undefined)}
          >
            <ServiceLink name={name} />
            {services.has(name) && (
              <span class="small">
                <RateLink {...services.get(name)!} /> <FailureLink {...services.get(name)!} suffix=" fail" />
              </span>
            )}
          </div>
        ))}
        {/* The table has the same links for keyboards and screen readers. */}
        {edges.map((call, index) => (
          <div class="call-label small" style={boxStyle(routes[index].label, isTransposed)} aria-hidden="true">
            <span>
              <RateLink {...call} tabIndex={-1} /> <FailureLink {...call} tabIndex={-1} />
            </span>
          </div>
        ))}
      </div>
    </div>
  );
}

function CallTable({ calls }: { calls: ServiceCall[] }) {
  return (
    <table class="trace-table">
      <thead>
        <tr>
          <th>Call</th>
          <th class="number">Rate</th>
          <th class="number">Failed</th>
          <th class="number">Mean for the caller</th>
        </tr>
      </thead>
      <tbody>
        {calls.map((call) => (
          <tr>
            <th scope="row">
              <ServiceLink name={call.client} /> → <ServiceLink name={call.server} />{" "}
              {CONNECTIONS[call.connection] && <span class="badge">{CONNECTIONS[call.connection]}</span>}
            </th>
            <td class="number">
              <RateLink {...call} />
            </td>
            <td class="number">
              <FailureLink {...call} />
            </td>
            <td class="number">{formatDuration(call.meanSeconds)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

const ServiceLink = ({ name }: { name: string }) => (
  <a class="service-link" href={graphUrl(name)} title={shortText(name)}>
    {shortText(name) || "(no name)"}
  </a>
);

const RateLink = ({ rate, spans, tabIndex }: Traffic & { tabIndex?: number }) => (
  <a href={tracesUrl(spans)} title="Show the traces" tabIndex={tabIndex}>
    {formatRate(rate)}
  </a>
);

function FailureLink({ tabIndex, suffix, ...traffic }: Traffic & { tabIndex?: number; suffix?: string }) {
  if (traffic.failedShare === 0) return null;
  return (
    <a
      class={`badge ${toneOf(traffic)}`}
      href={tracesUrl(traffic.failedSpans)}
      title="Show the failed traces"
      tabIndex={tabIndex}
    >
      {formatPercent(traffic.failedShare)}
      {suffix}
    </a>
  );
}
