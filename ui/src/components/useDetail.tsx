import { type QueryKey, type UseQueryOptions, useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { useParams } from "react-router";
import { isDenied, isMissing, messageOf } from "../api/problem";
import { capitalize } from "../lib/text";
import { NotFound, Unavailable } from "../pages/NotFound";
import { Loading } from "./Loading";

/** Live events do not announce every change, so the subject of a page is also polled. */
const POLL_INTERVAL_MS = 5_000;

export interface Detail<T> {
  /** The subject, unless it has not been loaded, was deleted, or may no longer be read. */
  data: T | undefined;
  /** What the page shows while there is no `data`. */
  fallback: ReactNode;
  /** Says that a subject that had been loaded was deleted, or may no longer be read. */
  loss: string | null;
}

/**
 * Reads the subject of a page, such as a job, and keeps it up to date. A 404 or 403 response
 * overrules cached data. Any other error leaves the last data on the page.
 */
export function useDetail<T, E, Key extends QueryKey>(
  noun: string,
  options: UseQueryOptions<T, E, T, Key>,
): Detail<T> {
  const { ref } = useParams();
  const { refetchInterval: interval = POLL_INTERVAL_MS } = options;
  const query = useQuery({
    ...options,
    refetchInterval(polled) {
      const { data, error } = polled.state;
      // Without data, each request would show the placeholder again. Access may be given back.
      if (isMissing(error) || (isDenied(error) && data === undefined)) return false;
      return typeof interval === "function" ? interval(polled) : interval;
    },
  });
  const { data, error } = query;
  if (isDenied(error)) {
    const title = `No access to this ${noun}`;
    const fallback = <Unavailable title={title} why={capitalize(messageOf(error))} />;
    return { data: undefined, fallback, loss: data === undefined ? null : title };
  }
  if (!isMissing(error)) return { data, fallback: <Loading query={query} />, loss: null };
  if (data === undefined) {
    return { data, fallback: <NotFound what={noun} why={messageOf(error)} />, loss: null };
  }
  const loss = `This ${noun} was deleted${mayBeRenamed(data, ref) ? " or renamed" : ""}`;
  const fallback = <Unavailable title={loss} why={capitalize(messageOf(error))} />;
  return { data: undefined, fallback, loss };
}

/** Whether a subject that has an id was opened by its name, which a rename takes away too. */
function mayBeRenamed(subject: unknown, ref: string | undefined): boolean {
  const { id, name } = subject as { id?: string; name?: string };
  return id !== undefined && ref !== id && ref === name;
}
