import { Button } from "@mantine/core";
import { keepPreviousData, useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useId, useState } from "react";
import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { capitalize, count } from "../lib/text";
import { randomUuid } from "../lib/uuid";
import { CHECK_HELP } from "../periods/states";
import BulkForm from "./BulkForm";
import { Checklist } from "./Checklist";
import type { RepairRequest } from "./dialog";
import { distinct, type Entry, entriesOf, groupEntries, jobOf, without } from "./entries";
import { RepairProgress } from "./RepairProgress";
import { Obstacles, RepairSteps } from "./RepairSteps";
import { loadRepairChoices, type RepairChoices } from "./repairChoices";
import { previewRepair, READ_ONCE, refreshWork, startRepair } from "./requests";
import { WorkButton } from "./WorkButton";

interface Props {
  request: RepairRequest;
  onClose: () => void;
}

/** Selects periods, previews their repair, starts it, and shows its progress. */
export default function RepairForm({ request, onClose }: Props) {
  const { data, error } = useQuery({
    queryKey: ["repair-choices", useId()],
    queryFn: () => loadRepairChoices(request),
    ...READ_ONCE,
  });
  if (error) return <ErrorNote error={error} />;
  if (!data) return <SkeletonLines count={4} />;
  if ("many" in data) return <BulkForm action="repair" jobs={data.many} onClose={onClose} />;
  const { offered, earlier, errors } = data;
  const [firstError] = errors;
  return (
    <div className="grid">
      {firstError && (
        <ErrorNote error={`${count(errors.length, "job")} left out. ${capitalize(firstError)}`} />
      )}
      {offered.length + earlier.length > 0 ? (
        <SelectionForm request={request} choices={data} onClose={onClose} />
      ) : (
        <div role="status">There is nothing to repair.</div>
      )}
    </div>
  );
}

function SelectionForm({ request, choices, onClose }: Props & { choices: RepairChoices }) {
  const client = useQueryClient();
  const [{ selected, key }, setSelection] = useState(() => ({
    selected: choices.preselected,
    key: randomUuid(),
  }));
  // One request takes the periods of any jobs.
  const jobId = selected[0]?.job_id ?? "";
  const body = {
    periods: selected.map(({ job_id, period }) => ({ job: job_id, period: period.id })),
  };
  const preview = useQuery({
    queryKey: ["repair-preview", key],
    queryFn: () => (jobId ? previewRepair(jobId, body) : null),
    placeholderData: keepPreviousData,
    ...READ_ONCE,
  });
  const start = useMutation({
    mutationFn: () => startRepair(jobId, body, key),
    onSettled: () => refreshWork(client),
  });
  if (start.data) {
    return (
      <>
        <RepairProgress steps={start.data.steps} />
        <Button size="md" variant="default" autoFocus onClick={onClose}>
          Done
        </Button>
      </>
    );
  }
  const select = (changed: Entry[]) => {
    setSelection({ selected: changed, key: randomUuid() });
    start.reset();
  };
  const plan = preview.data;
  const error = preview.error ?? start.error;
  const needsCheck = ({ period }: Entry) => period.status === "check";
  // A selection can turn out to need a parent's period that has to be checked.
  const needed = plan?.remaining.filter(needsCheck) ?? [];
  const offered = without(distinct([...choices.offered, ...needed, ...selected]), choices.earlier);
  const implied = without(plan?.steps.flatMap(entriesOf) ?? [], selected);
  const earlier = without(choices.earlier, preview.isFetching ? [] : implied);
  const toCheck = groupEntries(offered.filter(needsCheck)).map(([entry]) => jobOf(entry));
  return (
    <form
      className="grid"
      onSubmit={(event) => {
        event.preventDefault();
        start.mutate();
      }}
    >
      <div>
        {request.reason} A repair makes up for the selected runs, oldest first, each with its
        original date.
      </div>
      {toCheck.length > 0 && (
        <div className="note warn work-head">
          <div className="grow">
            {CHECK_HELP} Find that out first. Then select it to run it, or mark it as done or
            skipped.
          </div>
          <WorkButton action="mark" subjects={toCheck} />
        </div>
      )}
      <Checklist entries={offered} selected={selected} onChange={select} />
      {earlier.length > 0 && (
        <details className="work-more" open={offered.length === 0 || undefined}>
          <summary>Earlier failures, which may no longer matter</summary>
          <div className="grid">
            <Checklist entries={earlier} selected={selected} onChange={select} />
          </div>
        </details>
      )}
      {plan && <RepairSteps repair={plan} selected={selected} />}
      {plan && <Obstacles repair={plan} />}
      {error && <ErrorNote error={error} />}
      <div className="work-submit">
        <Button
          type="submit"
          size="md"
          disabled={!plan?.total || preview.isFetching}
          loading={start.isPending}
        >
          {jobId
            ? `Repair ${plan?.total ? count(plan.total, "run") : ""}`
            : "Select what to repair"}
        </Button>
      </div>
    </form>
  );
}
