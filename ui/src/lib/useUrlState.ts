import { useCallback } from "react";
import { useSearchParams } from "react-router";

type Change = Record<string, string | readonly string[] | null | undefined>;

/** Keeps state in the URL's query parameters, so that it can be bookmarked and shared. */
export function useUrlState(): [URLSearchParams, (change: Change) => void] {
  const [params, setParams] = useSearchParams();
  const change = useCallback(
    (updates: Change) => {
      // `params` lacks a change that has not been rendered yet.
      const next = new URLSearchParams(location.search);
      for (const [name, value] of Object.entries(updates)) {
        next.delete(name);
        if (Array.isArray(value)) for (const item of value) next.append(name, item);
        else if (typeof value === "string" && value !== "") next.set(name, value);
      }
      setParams(next, { replace: true, preventScrollReset: true });
    },
    [setParams],
  );
  return [params, change];
}

/** Returns `value` if it is one of `known`, and otherwise the first of `known`. */
export function oneOf<T extends string>(value: string | null, known: readonly [T, ...T[]]): T {
  return known.includes(value as T) ? (value as T) : known[0];
}

/** Returns the values that are in `known`. */
export function knownValues<T extends string>(values: readonly string[], known: readonly T[]): T[] {
  return values.filter((item): item is T => known.includes(item as T));
}
