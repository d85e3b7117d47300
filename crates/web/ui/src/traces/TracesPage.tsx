// The Traces page: a search, or the trace that the address names.

import "./traces.css";
import { Empty } from "../components/Status";
import { pageUrl, useParams } from "../shell/router";
import { fullId } from "./ids";
import { TraceSearch } from "./search/TraceSearch";
import { TraceView } from "./waterfall/TraceView";

export function TracesPage() {
  const id = useParams().get("id");
  const traceId = fullId(id, 32);
  if (id === null) return <TraceSearch />;
  if (traceId) return <TraceView key={traceId} traceId={traceId} />;
  return (
    <Empty title="This is no trace id">
      An id has up to 32 hexadecimal digits. <a href={pageUrl("traces")}>Search for traces</a>
    </Empty>
  );
}
