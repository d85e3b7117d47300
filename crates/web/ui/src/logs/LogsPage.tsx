// The Logs page: a search or a query, and its lines or its numbers. Without either it shows all lines.

import "./logs.css";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { AlertButton } from "../alerts/AlertButton";
import { loki } from "../api/query";
import { useData } from "../api/useData";
import { Loaded, Loading } from "../components/Status";
import { PinButton } from "../dashboards/PinButton";
import { QueryEditor } from "../editor/QueryEditor";
import { setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { refresh, useTimeRange } from "../shell/timeRange";
import { fetchMaxLimit } from "./api";
import { FullScanHint } from "./FullScanHint";
import { SERVICE_LABEL } from "./line";
import { LogResults } from "./LogResults";
import { MetricResult } from "./MetricResult";
import { anyValueMatcher, type LogQuery, splitQuery } from "./query";
import { rememberQuery } from "./queryHistory";
import { findSearch, queryOfTyped, searchIn } from "./search";
import { SearchesDialog } from "./SearchesDialog";
import { SearchField } from "./SearchField";
import { NOT_AROUND, readView } from "./view";

/** Every stream has a service name, unless the tenant has turned that off. */
function useDefaultQuery(): { defaultQuery: string; isKnown: boolean } {
  const range = useTimeRange();
  const { data, error } = useData((signal) => loki.labels(range, undefined, signal), [range.from, range.to]);
  const label =
    !data?.length || data.includes(SERVICE_LABEL) ? SERVICE_LABEL : data.find((name) => !name.startsWith("__"));
  return { defaultQuery: `{${anyValueMatcher(label ?? SERVICE_LABEL)}}`, isKnown: Boolean(data ?? error) };
}

export function LogsPage() {
  const params = useParams();
  const session = useSession();
  const { defaultQuery, isKnown } = useDefaultQuery();
  const text = queryOfTyped(params.get("query") ?? "", defaultQuery) || defaultQuery;
  const query = useMemo(() => splitQuery(text), [text]);
  const search = query ? findSearch(query) : undefined;
  // The query says it, so saved searches keep it. The parameter holds it while there are no words.
  const isWholeWords = search?.isWholeWords ?? params.has("words");
  const [showsSearches, setShowsSearches] = useState(false);

  function show(next: string, { replace = false, wholeWords = isWholeWords } = {}) {
    rememberQuery(session, next);
    if (next === text && wholeWords === isWholeWords && !replace) refresh();
    else setParams({ query: next || null, search: null, words: wholeWords ? 1 : null, ...NOT_AROUND }, { replace });
  }

  function showSearch(typed: string, wholeWords: boolean) {
    show(searchIn(text, typed, wholeWords) ?? searchIn(defaultQuery, typed, wholeWords)!, { wholeWords });
  }

  // Other pages, and a paste, hand over their words in the parameter `search`.
  const handedOver = params.get("search");
  useLayoutEffect(() => {
    if (handedOver !== null && isKnown) show(queryOfTyped(handedOver, text, isWholeWords), { replace: true });
  }, [handedOver, isKnown]);

  return (
    <>
      <h1 class="visually-hidden">Logs</h1>
      <div class="log-query">
        <div class="row">
          <SearchField value={search?.typed ?? ""} isWholeWords={isWholeWords} onSearch={showSearch} />
          <button type="button" aria-haspopup="dialog" onClick={() => setShowsSearches(true)}>
            Saved and recent
          </button>
        </div>
        {query && search && <FullScanHint query={query} onWholeWords={() => showSearch(search.typed, true)} />}
        <QueryEditor language="logql" value={text} onRun={(typed) => show(queryOfTyped(typed, text, isWholeWords))}>
          <PinButton language="logql" query={text} kind={query ? "logs" : "timeseries"} />
          <AlertButton language="logql" query={text} />
        </QueryEditor>
      </div>
      {showsSearches && <SearchesDialog query={text} onClose={() => setShowsSearches(false)} />}
      <Result text={text} query={query} isWaiting={handedOver !== null} />
    </>
  );
}

function Result({ text, query, isWaiting }: { text: string; query: LogQuery | null; isWaiting: boolean }) {
  const params = useParams();
  const maxLimit = useData(fetchMaxLimit, []);
  if (isWaiting) return <Loading />;
  if (!query) return <MetricResult text={text} />;
  return (
    <Loaded state={maxLimit}>
      {(most) => <LogResults text={text} query={query} view={readView(params, query, most)} />}
    </Loaded>
  );
}
