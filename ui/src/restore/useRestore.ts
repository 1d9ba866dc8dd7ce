import { useQuery } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";

const HELD_POLL_MS = 5_000;

/** The latest restore of the database; `undefined` while loading. */
export function useRestore() {
  return useQuery({
    queryKey: ["restore"],
    queryFn: () => unwrap(api.GET("/api/v1/restore")),
    // A restore ends all sessions, so a page that is not held needs no second look.
    refetchInterval: ({ state }) => (state.data?.held ? HELD_POLL_MS : false),
  }).data;
}
