import { Button, Group, TextInput } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { BACKFILLS } from "../api/backfills";
import { ApiError } from "../api/problem";
import type { RepairIn } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { errorsAt } from "../lib/fields";
import { count } from "../lib/text";
import { randomUuid } from "../lib/uuid";
import { GRIDS, previewRepair, startRepair } from "./queries";
import { RepairProgress } from "./RepairProgress";
import { Decisions, RepairSteps } from "./RepairSteps";

/** Previews a repair, starts it, and shows its progress. */
export default function RepairForm({ jobId, onClose }: { jobId: string; onClose: () => void }) {
  const client = useQueryClient();
  const [range, setRange] = useState<RepairIn>({});
  const [key, setKey] = useState(randomUuid);
  const start = useMutation({
    mutationFn: () => startRepair(jobId, range, key),
    onSettled: () => {
      for (const stale of [BACKFILLS, GRIDS]) void client.invalidateQueries({ queryKey: [stale] });
    },
  });
  const preview = useQuery({
    queryKey: ["repair-preview", jobId, range],
    queryFn: ({ signal }) => previewRepair(jobId, range, signal),
    enabled: !start.data,
    gcTime: 0,
    retry: false,
  });
  if (start.data) {
    return (
      <div className="grid">
        <RepairProgress steps={start.data.steps} onLeave={onClose} />
        <Decisions repair={start.data} onLeave={onClose} />
        <Button size="md" variant="default" autoFocus onClick={onClose}>
          Done
        </Button>
      </div>
    );
  }
  const repair = preview.data;
  const error = preview.error ?? start.error;
  const errors = error instanceof ApiError ? error.fields : [];
  const dateInput = (field: "from" | "to", label: string) => (
    <TextInput
      type="date"
      label={label}
      value={range[field] ?? ""}
      error={errorsAt(errors, field)}
      onChange={(event) => {
        setRange({ ...range, [field]: event.currentTarget.value || undefined });
        setKey(randomUuid());
        start.reset();
      }}
    />
  );
  const hasRangeError = Boolean(errorsAt(errors, "from", "to"));
  return (
    <form
      className="grid"
      onSubmit={(event) => {
        event.preventDefault();
        start.mutate();
      }}
    >
      <div>
        Runs the open and blocked periods of this job and its descendants, and what they need from
        their parents. Nothing that is done runs again.
      </div>
      {preview.isLoading && <SkeletonLines count={3} />}
      {repair && <RepairSteps repair={repair} />}
      {repair && <Decisions repair={repair} onLeave={onClose} />}
      {error && !hasRangeError && <ErrorNote error={error} />}
      <details
        className="repair-range"
        open={hasRangeError || Boolean(range.from ?? range.to) || undefined}
      >
        <summary>Only some days</summary>
        <Group grow align="flex-start" mt={4}>
          {dateInput("from", "From")}
          {dateInput("to", "To")}
        </Group>
      </details>
      <div className="repair-submit">
        <Button type="submit" size="md" disabled={!repair?.total} loading={start.isPending}>
          {repair?.total ? `Repair ${count(repair.total, "period")}` : "Repair"}
        </Button>
      </div>
    </form>
  );
}
