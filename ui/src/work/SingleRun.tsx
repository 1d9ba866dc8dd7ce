import { Button, MultiSelect, TextInput } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import { ApiError } from "../api/problem";
import { jobMutations } from "../api/queries";
import type { ChainProgressOut, ExecutionOut, JobOut, RunnerOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { resolveTyped, SEARCHABLE } from "../components/SearchSelect";
import { showActionToast } from "../components/showActionToast";
import { errorsAt } from "../lib/fields";
import { AT_MOST_ONCE_WARNING } from "../lib/labels";
import { inputOf, valuesToSend } from "../lib/parameters";
import { fetchSummary } from "../periods/queries";
import { formatPeriod, needsAttention } from "../periods/states";
import { nameWithState } from "../runners/query";
import { confirmRepeat } from "./confirmRepeat";
import { describeStart } from "./describeStart";
import { ParameterInput } from "./ParameterInput";
import { refreshWork } from "./requests";

interface Props {
  job: JobOut;
  mode: "now" | "latest" | "date" | "repeat" | "chain";
  /** The scheduled time to run, which the mode `date` lets the user change. */
  time: string | undefined;
  zone: string;
  /** The runners from which the user may choose. */
  runners: RunnerOut[];
  earlier: ExecutionOut | undefined;
  /** Replaces the usual text of its button. */
  submitLabel?: string | undefined;
  onDone: () => void;
  /** Replaces `onDone` in the mode `chain`. */
  onChainStarted: (progress: ChainProgressOut) => void;
}

const SUBMIT_LABELS: Partial<Record<Props["mode"], string>> = {
  now: "Run now",
  repeat: "Repeat the run",
  chain: "Run the chain",
};

/** A run for a date repeats even what a colleague has done while the dialog was open. */
async function requireUndone(jobId: string, time: string | undefined): Promise<void> {
  const { latest } = await fetchSummary(jobId);
  if (!latest || latest.fire_time !== time || !needsAttention(latest))
    throw new Error("Nothing was started, because the latest run has changed. Open Run again.");
}

/** The parameters, date and runners of one run. It stays open if the server refuses them. */
export function SingleRun({
  job,
  mode,
  time,
  zone,
  runners,
  earlier,
  submitLabel,
  onDone,
  onChainStarted,
}: Props) {
  const client = useQueryClient();
  const repeated = mode === "repeat" ? earlier : undefined;
  const declared = repeated ? [] : Object.entries(job.params ?? {});
  const follows = Boolean(job.after) && (mode === "date" || mode === "latest");
  const [params, setParams] = useState(() =>
    Object.fromEntries(
      declared.map(([name, param]) => [
        name,
        earlier?.params?.[name] ?? inputOf(param, follows).initial,
      ]),
    ),
  );
  const [chosen, setChosen] = useState(
    runners.map(({ name }) => name).filter((name) => earlier?.runners?.includes(name)),
  );
  // A run that its chain binds to one host is moved by any choice, even that of all runners.
  const isBound = Boolean(
    repeated?.bound_runners || (follows && job.target.same_runner && !job.target.all_runners),
  );
  const offered = runners.map((runner) => ({ value: runner.name, label: nameWithState(runner) }));
  const isNarrowed =
    chosen.length > 0 && (isBound || runners.some(({ name }) => !chosen.includes(name)));
  const usualRunners = isBound
    ? "The host of the run before it"
    : `${job.target.all_runners ? "All" : "Any one of"} ${runners.length}`;
  const [typed, setTyped] = useState<string>();
  const date = typed ?? (time ? formatPeriod(time, zone) : "");
  const start = useMutation({
    mutationFn: async () => {
      const only = isNarrowed ? chosen : undefined;
      if (repeated) return confirmRepeat((choice) => jobMutations.retry(repeated.id, choice, only));
      if (mode === "latest") await requireUndone(job.id, time);
      const request = {
        params: valuesToSend(job, params),
        fire_time: typed?.trim() ?? time,
        runners: only,
      };
      if (mode === "chain") {
        return confirmRepeat((choice) => jobMutations.triggerChain(job.id, request, choice));
      }
      return confirmRepeat((choice) => jobMutations.trigger(job.id, request, choice));
    },
    onSuccess: (run) => {
      if (!run) return;
      if ("finished" in run) return onChainStarted(run);
      onDone();
      void describeStart(client, job, run).then((result) =>
        showActionToast(`${job.name} ${result}`, {}, (close) => (
          <Link className="link" to={`/executions/${run.id}`} onClick={close}>
            View run
          </Link>
        )),
      );
    },
    onSettled: () => refreshWork(client),
  });
  const errors = start.error instanceof ApiError ? start.error.fields : [];
  const inputs = declared.map(([name]) => `params.${name}`);
  if (mode === "date") inputs.push("fire_time");
  if (isNarrowed) inputs.push("runners");
  return (
    <form
      className="grid"
      onSubmit={(event) => {
        event.preventDefault();
        start.mutate();
      }}
    >
      {mode === "date" && (
        <TextInput
          label="Scheduled time"
          description={`A past date or time in ${zone}, such as 2026-12-03.`}
          required
          value={date}
          error={errorsAt(errors, "fire_time")}
          onChange={(event) => setTyped(event.currentTarget.value)}
        />
      )}
      {declared.map(([name, param]) => (
        <ParameterInput
          key={name}
          {...{ name, param, follows }}
          value={params[name] ?? ""}
          error={errorsAt(errors, `params.${name}`)}
          onChange={(value) => setParams({ ...params, [name]: value })}
        />
      ))}
      {runners.length > (repeated ? 0 : 1) && (
        <MultiSelect
          size="sm"
          label="Runners"
          description={
            job.target.all_runners &&
            "A run on only some of them completes no period and starts no child."
          }
          placeholder={chosen.length ? "" : usualRunners}
          {...SEARCHABLE}
          // The list opens upwards, so that it covers neither the description nor the button.
          inputWrapperOrder={["label", "input", "description", "error"]}
          comboboxProps={{ position: "top" }}
          data={offered}
          onBlur={({ currentTarget: { value: text } }) =>
            text.trim() && setChosen([...new Set([...chosen, resolveTyped(offered, text)])])
          }
          value={chosen}
          error={errorsAt(errors, "runners")}
          onChange={setChosen}
        />
      )}
      {job.after && <div>It starts at once, without waiting for the jobs that it runs after.</div>}
      {job.delivery === "at_most_once" && <div>{AT_MOST_ONCE_WARNING}</div>}
      {start.error && !errorsAt(errors, ...inputs) && <ErrorNote error={start.error} />}
      <div className="work-submit">
        <Button type="submit" size="md" loading={start.isPending || Boolean(start.data)}>
          {submitLabel ?? SUBMIT_LABELS[mode] ?? `Run for ${date || "a date"}`}
        </Button>
      </div>
    </form>
  );
}
