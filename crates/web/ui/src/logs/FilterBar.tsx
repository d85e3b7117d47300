// The filters of the query, each with a button that removes it.

import { FilterChip } from "../editor/buttons";
import { filtersOf, type LogQuery, type QueryPart, withoutFilter } from "./query";
import { findSearch } from "./search";
import { showQuery } from "./view";

const chipText = ({ text }: QueryPart) => (text.startsWith("| ") ? text.slice(2) : text);

export function FilterBar({ query }: { query: LogQuery }) {
  const inSearchField: QueryPart[] = findSearch(query)?.stages ?? [];
  const filters = filtersOf(query).filter((filter) => !inSearchField.includes(filter));
  if (filters.length === 0) return null;
  return (
    <div class="row" role="group" aria-label="Filters">
      {filters.map((filter) => (
        <FilterChip text={chipText(filter)} onRemove={() => showQuery(withoutFilter(query, filter))} />
      ))}
    </div>
  );
}
