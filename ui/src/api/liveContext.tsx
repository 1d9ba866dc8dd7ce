import { useQueryClient } from "@tanstack/react-query";
import {
  createContext,
  type ReactNode,
  useContext,
  useEffect,
  useRef,
  useState,
  useSyncExternalStore,
} from "react";
import { BASE } from "../lib/base";
import { requestContext } from "./client";
import { type LiveEvent, type LiveState, LiveStream } from "./live";
import { isMissing } from "./problem";
import { queryKeys } from "./queries";
import { refetchAfterEvent } from "./refetch";

const Context = createContext<LiveStream | null>(null);

/** The minimum time between two refetches caused by events, in milliseconds. */
const REFRESH_INTERVAL_MS = 1_500;

/** Opens the event stream, and invalidates the queries that each event affects. */
export function LiveProvider({ children }: { children: ReactNode }) {
  const client = useQueryClient();
  const [stream] = useState(() => new LiveStream(`${BASE}/api/v1/events`, requestContext));

  useEffect(() => {
    const staleKeys = new Set<string>();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let lastRefresh = 0;
    const refresh = () => {
      timer = undefined;
      lastRefresh = Date.now();
      for (const key of staleKeys) {
        refetchAfterEvent(client, {
          queryKey: [key],
          predicate: ({ state }) => !hasManyPages(state.data) && !isMissing(state.error),
        });
      }
      staleKeys.clear();
    };
    const unsubscribeBatch = stream.onBatch((events) => {
      for (const event of events) for (const key of affectedKeys(event)) staleKeys.add(key);
      timer ??= setTimeout(refresh, Math.max(0, lastRefresh + REFRESH_INTERVAL_MS - Date.now()));
    });
    let previousState = stream.state;
    const unsubscribeState = stream.onState(() => {
      // On a disconnect, check whether the server is down or the user's role has ended. On a
      // reconnect, refetch everything.
      if (stream.state === "lost") {
        for (const key of [queryKeys.health, queryKeys.stats, "session"]) {
          void client.invalidateQueries({ queryKey: [key] });
        }
      }
      if (stream.state === "live" && previousState === "lost") void client.invalidateQueries();
      previousState = stream.state;
    });
    const stop = stream.start();
    return () => {
      unsubscribeBatch();
      unsubscribeState();
      stop();
      clearTimeout(timer);
    };
  }, [client, stream]);

  return <Context value={stream}>{children}</Context>;
}

/** Whether an infinite query has too many pages to refetch them all on every event. */
function hasManyPages(data: unknown): boolean {
  const pages = (data as { pages?: unknown[] } | undefined)?.pages;
  return pages !== undefined && pages.length > 4;
}

function affectedKeys(event: LiveEvent): readonly string[] {
  if (event.type === "reset") return Object.values(queryKeys);
  if (event.type === "execution.started") return [queryKeys.executions, queryKeys.execution];
  if (event.type.startsWith("execution.")) {
    return [
      queryKeys.executions,
      queryKeys.execution,
      queryKeys.stats,
      queryKeys.recent,
      queryKeys.jobs,
      queryKeys.job,
    ];
  }
  return [queryKeys.jobs, queryKeys.job, queryKeys.stats];
}

function useStream(): LiveStream {
  const stream = useContext(Context);
  if (!stream) throw new Error("there is no LiveProvider around");
  return stream;
}

/** The connection state of the event stream. */
export function useLiveState(): {
  state: LiveState;
  completeUntil: number;
  retryNow: () => void;
} {
  const stream = useStream();
  const state = useSyncExternalStore(stream.onState, () => stream.state);
  return { state, completeUntil: stream.completeUntil, retryNow: () => stream.retryNow() };
}

/** Calls `listener` with each batch of events while the component is mounted. */
export function useLiveEvents(listener: (events: readonly LiveEvent[]) => void): void {
  const stream = useStream();
  const latest = useRef(listener);
  useEffect(() => {
    latest.current = listener;
  });
  useEffect(() => stream.onBatch((events) => latest.current(events)), [stream]);
}
