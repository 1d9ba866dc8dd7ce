import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";

/** A job or monitor, as far as its numbers are concerned. */
export interface NumberSubject {
  kind: "jobs" | "monitors";
  id: string;
}

/** The server sends no live events for numbers, so they are polled. */
export const POLL_INTERVAL_MS = 10_000;

export function numbersQuery({ kind, id }: NumberSubject, suggest = false) {
  return queryOptions({
    queryKey: [kind, "numbers", id, suggest],
    queryFn: ({ signal }) =>
      unwrap(
        api.GET(`/api/v1/${kind}/{ref}/numbers`, {
          params: { path: { ref: id }, query: { suggest } },
          signal,
        }),
      ),
  });
}
