import { useQuery } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { appendChunks, MAX_SHOWN, type Section } from "./sections";

interface Loaded {
  sections: Section[];
  offset: number;
  live: boolean;
  more: boolean;
}

const INITIAL_STATE: Loaded = { sections: [], offset: 0, live: true, more: true };

/** The maximum pages per refresh, so that fast output cannot block rendering. */
const MAX_PAGES = 10;

async function readPage(ref: string, before: Loaded, limit: number, signal?: AbortSignal) {
  const params = { path: { ref }, query: { offset: before.offset } };
  const page = await unwrap(
    api.GET("/api/v1/executions/{ref}/output", { params, signal: signal ?? null }),
  );
  return {
    sections: appendChunks(before.sections, page.items, limit),
    offset: page.next_offset,
    live: page.more || page.state === "pending" || page.state === "claimed",
    more: page.more,
  };
}

/** An execution's output, which is followed until the execution ends. */
export function useOutput(id: string, enabled = true) {
  return useQuery<Loaded>({
    queryKey: ["output", id],
    enabled,
    refetchInterval: (query) => (query.state.data?.live === false ? false : 1_000),
    async queryFn({ client, queryKey, signal }) {
      let loaded = client.getQueryData<Loaded>(queryKey) ?? INITIAL_STATE;
      for (let pages = 0; pages === 0 || (loaded.more && pages < MAX_PAGES); pages++) {
        loaded = await readPage(id, loaded, MAX_SHOWN, signal);
      }
      return loaded;
    },
  });
}

/** All the output that the server has, which may be more than the page keeps. */
export async function readAllOutput(ref: string): Promise<Section[]> {
  let loaded = INITIAL_STATE;
  while (loaded.more) loaded = await readPage(ref, loaded, Number.POSITIVE_INFINITY);
  return loaded.sections;
}
