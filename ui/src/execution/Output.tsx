import { useQuery } from "@tanstack/react-query";
import { useLayoutEffect, useRef } from "react";
import { api, take } from "../api/client";
import { messageOf } from "../api/problem";
import type { ExecutionOut } from "../api/schema";
import { Panel } from "../components/Panel";
import { count } from "../lib/text";
import { appendChunks, plainText, type Section } from "./sections";

interface Loaded {
  sections: Section[];
  offset: number;
  live: boolean;
}

/** Pages per refresh, so that a fast writer cannot keep the page from rendering. */
const MAX_PAGES = 10;

function useOutput(one: ExecutionOut) {
  return useQuery<Loaded>({
    queryKey: ["output", one.id],
    enabled: one.open_attempt !== undefined || one.attempts.length > 0,
    refetchInterval: (query) => (query.state.data?.live === false ? false : 1_000),
    async queryFn({ client, queryKey, signal }) {
      let loaded = client.getQueryData<Loaded>(queryKey) ?? { sections: [], offset: 0, live: true };
      for (let pages = 0, more = true; more && pages < MAX_PAGES; pages++) {
        const params = { path: { ref: one.id }, query: { offset: loaded.offset } };
        const page = await take(api.GET("/api/v1/executions/{ref}/output", { params, signal }));
        more = page.more;
        loaded = {
          sections: appendChunks(loaded.sections, page.items),
          offset: page.next_offset,
          live: more || page.state === "pending" || page.state === "claimed",
        };
      }
      return loaded;
    },
  });
}

function heading(section: Section, previous: Section | undefined): string {
  const omitted = section.clipped
    ? "earlier output hidden"
    : section.omitted > 0 && `${count(section.omitted, "byte")} omitted`;
  const attempt = section.attempt !== (previous?.attempt ?? 1) && `Attempt ${section.attempt}`;
  return [attempt, omitted].filter(Boolean).join(", ");
}

/** The output of an execution, if it has any. It follows the end unless the user scrolls up. */
export function Output({ one }: { one: ExecutionOut }) {
  const { data, error } = useOutput(one);
  const box = useRef<HTMLPreElement>(null);
  const following = useRef(true);
  useLayoutEffect(() => {
    if (data && box.current && following.current) box.current.scrollTop = box.current.scrollHeight;
  }, [data]);
  const sections = data?.sections ?? [];
  if (sections.length === 0 && !one.open_attempt && !error) return null;
  const status = error ? `Could not refresh: ${messageOf(error)}` : data?.live ? "Live" : undefined;
  return (
    <Panel title="Output" aside={status}>
      {sections.length === 0 ? (
        <div className="dim">No output yet.</div>
      ) : (
        <pre
          ref={box}
          className="code wrap"
          style={{ maxHeight: "60vh" }}
          // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls with the keyboard
          tabIndex={0}
          onScroll={({ currentTarget: { scrollHeight, scrollTop, clientHeight } }) => {
            following.current = scrollHeight - scrollTop - clientHeight < 20;
          }}
        >
          {sections.map((section, index) => {
            const note = heading(section, sections[index - 1]);
            return (
              <span key={`${section.attempt} ${section.offset}`} style={{ display: "block" }}>
                {note && <em className="dim">{`— ${note} —\n`}</em>}
                {plainText(section.text)}
              </span>
            );
          })}
        </pre>
      )}
    </Panel>
  );
}
