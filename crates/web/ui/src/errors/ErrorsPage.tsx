// The list of errors, or the one that `title` names.

import "./errors.css";
import { useParams } from "../shell/router";
import { ErrorDetail } from "./ErrorDetail";
import { ErrorList } from "./ErrorList";

export function ErrorsPage() {
  const params = useParams();
  const query = params.get("query") || undefined;
  const title = params.get("title");
  if (title === null) return <ErrorList query={query} />;
  return <ErrorDetail key={`${query} ${title}`} query={query} title={title} />;
}
