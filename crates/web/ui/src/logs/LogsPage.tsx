// The Logs page: a search or a query, and its lines or its numbers. Without either it shows all lines.

import "./logs.css";
import { useLayoutEffect, useState } from "preact/hooks";
import { AlertButton } from "../alerts/AlertButton";
import { ApiError } from "../api/http";
import { loki } from "../api/query";
import { useData } from "../api/useData";
import { ErrorNotice, Loaded, Loading } from "../components/Status";
import { PinButton } from "../dashboards/PinButton";
import { QueryEditor } from "../editor/QueryEditor";
import { route, setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { refresh, useTimeRange } from "../shell/timeRange";
import { fetchMaxLimit } from "./api";
import { withFixedWindow } from "./autoWindow";
import { FullScanHint } from "./FullScanHint";
import { SERVICE_LABEL } from "./line";
import { LogResults, PlainResults } from "./LogResults";
import { MetricResult } from "./MetricResult";
import { asLogQuery, loadOutline, type OutlinedText, useOutline } from "./outline";
import { anyValueMatcher, joinQuery } from "./query";
import { rememberQuery } from "./queryHistory";
import { findSearch, isSameSearch, withSearch } from "./search";
import { SearchesDialog } from "./SearchesDialog";
import { SearchField } from "./SearchField";
import { wordsInsteadOfQuery } from "./typedWords";
import { useSharedRange } from "./useSharedRange";
import { NOT_AROUND, readView } from "./view";

/** Every stream has a service name, unless the tenant has turned that off. */
function useDefaultQuery(): { defaultQuery: string; isKnown: boolean } {
  const range = useTimeRange();
  const { data, error } = useData((signal) => loki.labels(range, undefined, signal), [range.from, range.to]);
  const label =
    !data?.length || data.includes(SERVICE_LABEL) ? SERVICE_LABEL : data.find((name) => !name.startsWith("__"));
  return {
    defaultQuery: joinQuery({ matchers: [anyValueMatcher(label ?? SERVICE_LABEL)], stages: [] }),
    isKnown: Boolean(data ?? error),
  };
}

/** Searches the lines that a log query or a metric query reads. Returns `undefined` if the query is invalid. */
async function searchIn(text: string, words: string, isWholeWords: boolean): Promise<string | undefined> {
  if (!text) return undefined;
  try {
    const query = (await loadOutline(text)).log_queries[0];
    return query && joinQuery(withSearch(query, words, isWholeWords));
  } catch (error) {
    if (error instanceof ApiError && error.status === 400) return undefined;
    throw error;
  }
}

export function LogsPage() {
  const params = useParams();
  const session = useSession();
  const { defaultQuery, isKnown } = useDefaultQuery();
  const text = params.get("query") || defaultQuery;
  const logql = wordsInsteadOfQuery(text) ? "" : text;
  const outlined = useOutline(logql, useTimeRange());
  const query = asLogQuery(outlined?.outline);
  const search = query && findSearch(query);
  // The query says it, so saved searches keep it. The parameter holds it while there are no words.
  const isWholeWords = search?.isWholeWords ?? params.has("words");
  const [showsSearches, setShowsSearches] = useState(false);
  const [searchError, setSearchError] = useState<Error>();
  const [inEditor, setInEditor] = useState(text);
  const [inField, setInField] = useState(search?.typed ?? "");
  const hasNewWords = !isSameSearch(inField, search?.typed ?? "");
  useSharedRange();

  function show(next: string, { replace = false, wholeWords = isWholeWords } = {}) {
    setSearchError(undefined);
    rememberQuery(session, next);
    if (next === text && wholeWords === isWholeWords && !replace) refresh();
    else setParams({ query: next || null, search: null, words: wholeWords ? 1 : null, ...NOT_AROUND }, { replace });
  }

  /** `selector` was typed with the words. If it is invalid, it runs alone, which shows its error. */
  async function showSearch(words: string, wholeWords: boolean, selector?: string, replace = false) {
    const startedAt = route.value;
    try {
      let next = await searchIn(selector ?? logql, words, wholeWords);
      next ??= selector ?? (await searchIn(defaultQuery, words, wholeWords))!;
      if (route.value === startedAt) show(next, { replace, wholeWords });
    } catch (error) {
      if (route.value === startedAt) setSearchError(error as Error);
    }
  }

  /** Runs LogQL as it is. Words become a search. */
  function showTyped(typed: string, replace = false) {
    const found = wordsInsteadOfQuery(typed);
    if (found) void showSearch(found.words, isWholeWords, found.query, replace);
    else show(typed, { replace });
  }

  function run(typed: string) {
    if (hasNewWords && !wordsInsteadOfQuery(typed)) void showSearch(inField, isWholeWords, typed);
    else showTyped(typed);
  }

  function findTypedQuery(): string {
    if (wordsInsteadOfQuery(inEditor)) return "";
    return hasNewWords && query && inEditor === text ? joinQuery(withSearch(query, inField, isWholeWords)) : inEditor;
  }

  // Other pages, and a paste, hand over their words in the parameter `search`. A link may have them in `query`.
  const handedOver = params.get("search") ?? (logql ? null : text);
  const isReady = isKnown && outlined?.text === logql;
  useLayoutEffect(() => {
    setSearchError(undefined);
    if (handedOver !== null && isReady) showTyped(handedOver, true);
  }, [params, isReady]);

  return (
    <>
      <h1 class="visually-hidden">Logs</h1>
      <div class="log-query">
        <div class="row">
          <SearchField
            value={search?.typed ?? ""}
            isWholeWords={isWholeWords}
            onSearch={showSearch}
            onType={setInField}
          />
          <button type="button" aria-haspopup="dialog" onClick={() => setShowsSearches(true)}>
            Saved and recent
          </button>
        </div>
        {query && search && <FullScanHint query={query} onWholeWords={() => showSearch(search.typed, true)} />}
        <QueryEditor language="logql" value={text} onRun={run} onType={setInEditor}>
          <QueryActions text={findTypedQuery()} />
        </QueryEditor>
      </div>
      {showsSearches && <SearchesDialog query={text} onClose={() => setShowsSearches(false)} />}
      {searchError ? <ErrorNotice error={searchError} /> : <Result {...(handedOver === null && outlined)} />}
    </>
  );
}

/** They take what is in the editor and the search field, also before it has run. */
function QueryActions({ text }: { text: string }) {
  const isLogQuery = /^[\s(]*\{/.test(text.replace(/^\s*#.*$/gm, ""));
  return (
    <>
      <PinButton language="logql" query={text} kind={isLogQuery ? "logs" : "timeseries"} />
      <AlertButton language="logql" query={withFixedWindow(text)} />
    </>
  );
}

/** Waits while there is no text. */
function Result({ text, outline }: Partial<OutlinedText>) {
  const params = useParams();
  const maxLimit = useData(fetchMaxLimit, []);
  const query = outline?.log_queries[0];
  if (!text) return <Loading />;
  if (outline?.is_metric) return <MetricResult text={text} lines={query} />;
  return (
    <Loaded state={maxLimit}>
      {(most) => {
        const view = readView(params, query, most);
        return query ? (
          <LogResults text={text} query={query} view={view} />
        ) : (
          <PlainResults key={text} text={text} view={view} />
        );
      }}
    </Loaded>
  );
}
