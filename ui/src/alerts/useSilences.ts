import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { ActiveSilenceOut, SubjectKind } from "../api/schema";
import { showFailure } from "../components/Toasts";
import { alertingQuery } from "./queries";

const MAX_IDS = 100;

/** The active silences of these jobs or monitors. Sends no request if the namespace has none. */
export function useSilences(
  kind: SubjectKind,
  ids: readonly (string | undefined)[],
): readonly ActiveSilenceOut[] {
  const status = useQuery({ ...alertingQuery(), retry: false, refetchOnMount: false });
  const any = Boolean(status.data?.active_silences);
  // Debounced, because the ids of a list change while it scrolls.
  const [settled] = useDebouncedValue(ids.filter(Boolean).slice(0, MAX_IDS).join(), 150);
  const query = { [kind]: settled.split(",") };
  const { data } = useQuery({
    queryKey: ["silences", "active", query],
    queryFn: ({ signal }) =>
      unwrap(api.GET("/api/v1/silences:active", { params: { query }, signal })),
    enabled: any && settled !== "",
    placeholderData: keepPreviousData,
    refetchInterval: 5_000,
  });
  return (any && data?.items) || [];
}

/** Returns a function that reloads everything that shows silences. */
export function useRefreshSilences(): () => Promise<unknown> {
  const client = useQueryClient();
  const roots = [["silences"], ["incidents"], alertingQuery().queryKey];
  return () => Promise.all(roots.map((queryKey) => client.invalidateQueries({ queryKey })));
}

/** Ends quick silences by name. */
export function useEndSilences() {
  return useMutation({
    mutationFn: async (names: readonly string[]) => {
      for (const name of names) {
        await unwrap(api.POST("/api/v1/silences/{name}/end", { params: { path: { name } } }));
      }
    },
    onError: (error) => showFailure("Could not end the silence", error),
    onSettled: useRefreshSilences(),
  });
}
