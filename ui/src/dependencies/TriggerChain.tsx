import { Button } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { backfillsQuery, previewBackfill, startBackfill } from "../api/backfills";
import type { JobOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { AT_MOST_ONCE_WARNING } from "../lib/labels";
import { count } from "../lib/text";
import { randomUuid } from "../lib/uuid";
import { formatPeriod } from "../periods/states";
import { findLatestPeriod } from "./query";

const LISTED_JOBS = 5;

/** Runs a scheduled job's chain, because a plain trigger starts none of its children. */
export function TriggerChain({ job, onDone }: { job: JobOut; onDone: () => void }) {
  const client = useQueryClient();
  const [key] = useState(randomUuid);
  const chain = useQuery({
    queryKey: ["chain-preview", job.id],
    queryFn: async ({ signal }) => {
      const period = await findLatestPeriod(job.id, signal);
      if (period === null) return null;
      const request = { from: period, to: period, all: true, downstream: true };
      return { request, preview: await previewBackfill(job.id, request, signal) };
    },
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    retry: false,
  });
  const start = useMutation({
    mutationFn: async () => chain.data && startBackfill(job.id, chain.data.request, key),
    onSuccess: onDone,
    onSettled: () => client.invalidateQueries({ queryKey: backfillsQuery(job.id).queryKey }),
  });
  const error = chain.error ?? start.error;
  const preview = chain.data?.preview;
  const [period] = preview?.periods ?? [];
  const children = Object.keys(preview?.downstream ?? {});
  const unlisted = children.length - LISTED_JOBS;
  return (
    <div className="grid">
      {chain.isPending && <SkeletonLines count={2} />}
      {preview && period ? (
        <div className="wrap" role="status">
          These run for the latest scheduled time, {formatPeriod(period, preview.timezone)}, even if
          that has already run: {[job.name, ...children.slice(0, LISTED_JOBS)].join(", then ")}
          {unlisted > 0 && ` and ${count(unlisted, "more job")}`}.{" "}
          {job.delivery === "at_most_once" && AT_MOST_ONCE_WARNING}
        </div>
      ) : (
        chain.isSuccess && (
          <div role="status">
            {preview
              ? "The latest run is in progress."
              : "There is no recent scheduled time to run."}
          </div>
        )
      )}
      {error && <ErrorNote error={error} />}
      <Button size="md" disabled={!period} loading={start.isPending} onClick={() => start.mutate()}>
        Run the chain
      </Button>
    </div>
  );
}
