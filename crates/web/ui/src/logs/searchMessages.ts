// Reads the response to a query with `progress=true`: the usual one, or reports and then the answer.

import { ApiError } from "../api/http";
import { readJsonLines } from "./jsonLines";

export interface SearchProgress {
  /** A fraction of the stored lines; `null` while it is unknown. */
  searched: number | null;
  bytes: number;
}

interface SearchAnswer<T> {
  status: "success";
  data: T;
  warnings?: string[];
}

type SearchMessage<T> =
  | SearchAnswer<T>
  | { status: "running"; progress: SearchProgress; data?: T }
  | { status: "error"; code: number; error: string };

/** A report has `data` only if that has changed. */
export async function readSearch<T>(
  response: Response,
  onReport: (progress: SearchProgress, data?: T) => void,
): Promise<SearchAnswer<T>> {
  if (response.headers.get("Content-Type") !== "application/x-ndjson") return response.json();

  for await (const messages of readJsonLines<SearchMessage<T>>(response.body!)) {
    for (const message of messages) {
      if (message.status === "success") return message;
      if (message.status === "error") throw new ApiError(message.error, message.code);
      onReport(message.progress, message.data);
    }
  }
  throw new ApiError("The connection ended before the search did.", 0);
}
