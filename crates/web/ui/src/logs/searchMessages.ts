// Reads the response to a query with `progress=true`: the usual one, or reports and then the answer.

import { ApiError } from "../api/http";
import type { LokiProgress, LokiResponse, LokiResult, LokiSearchProgress } from "../api/types";
import { readJsonLines } from "./jsonLines";

/** A report has `data` only if that has changed. */
export async function readSearch(
  response: Response,
  onReport: (progress: LokiSearchProgress, data?: LokiResult) => void,
): Promise<LokiResponse> {
  if (response.headers.get("Content-Type") !== "application/x-ndjson") return response.json();

  for await (const messages of readJsonLines<LokiProgress>(response.body!)) {
    for (const message of messages) {
      if (message.status === "success") return message;
      if (message.status === "error") throw new ApiError(message.error, message.code);
      onReport(message.progress, message.data);
    }
  }
  throw new ApiError("The connection ended before the search did.", 0);
}
