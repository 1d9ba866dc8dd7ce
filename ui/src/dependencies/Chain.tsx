import { useQuery } from "@tanstack/react-query";
import { lazy, type ReactNode, Suspense } from "react";
import { ErrorNote } from "../components/ErrorNote";
import { Panel, SkeletonLines } from "../components/Panel";
import { count } from "../lib/text";
import { chainQuery } from "./query";

// Most jobs are in no chain, and their pages do not need the layout library.
const ChainGraph = lazy(() => import("./ChainGraph"));

interface Props {
  kind: "job" | "monitor";
  id: string;
  /** The number of undone runs, by job id. */
  undone?: ReadonlyMap<string, number>;
  /** Shown below the graph, even if that has no other member. */
  footer?: ReactNode;
}

/** The chain of a job or monitor as a graph. Nothing if it is linked to no other. */
export function Chain({ kind, id, undone, footer }: Props) {
  const { data, error, refetch } = useQuery(chainQuery(kind, id));
  if (!data) return error && <ErrorNote error={error} retry={() => void refetch()} />;
  if (data.members.length < 2 && !footer) return null;
  const others = `${data.more_omitted ? "at least " : ""}${count(data.omitted, "other")}`;
  return (
    <Panel
      title="Chain"
      flush
      aside={
        data.omitted > 0
          ? `The nearest ${data.members.length}; ${others} not shown`
          : "Arrows lead to the jobs that wait"
      }
    >
      <Suspense fallback={<SkeletonLines count={2} />}>
        <ChainGraph members={data.members} current={id} undone={undone} />
      </Suspense>
      {footer}
    </Panel>
  );
}
