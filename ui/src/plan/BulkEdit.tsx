import { Button, NativeSelect, TextInput } from "@mantine/core";
import { useIsMutating, useMutation } from "@tanstack/react-query";
import { useState } from "react";
import type { StepOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { EDITS } from "./edits";
import { APPLY_MUTATION_KEY, Plan } from "./Plan";
import { hasEnded, readJobs } from "./reading";
import { requestPlan } from "./requests";

/** Changes one setting of several jobs, after showing a plan. */
export function BulkEdit({ names }: { names: readonly string[] }) {
  const { namespace } = useSession();
  const [edit, setEdit] = useState(EDITS[0]);
  const [values, setValues] = useState(["", ""]);
  const [first = "", second = ""] = values.map((value) => value.trim());
  const applying = useIsMutating({ mutationKey: APPLY_MUTATION_KEY }) > 0;
  const plan = useMutation({
    mutationFn: async () => {
      const jobs = await readJobs(names, namespace);
      const edited = jobs
        .filter((job) => !hasEnded(job))
        .map((job) => edit.change(job.definition, first, second));
      const proposal = await requestPlan({ jobs: edited }, namespace);
      const planned = new Map(proposal.steps.map((step) => [step.name, step]));
      // Use the versions that were read for the edit, so that later changes cause a conflict.
      const steps = jobs.map(({ name, version, status }): StepOut => {
        const step = planned.get(name);
        if (step) return { ...step, version };
        return { kind: "job", name, version, action: "refuse", warning: `This job is ${status}.` };
      });
      return { ...proposal, steps };
    },
  });
  return (
    <div className="grid">
      <form
        className="fields"
        inert={applying}
        onChange={() => plan.reset()}
        onSubmit={(event) => {
          event.preventDefault();
          plan.mutate();
        }}
      >
        <NativeSelect
          style={{ gridColumn: "span 4" }}
          label="Setting"
          data={EDITS.map((choice) => choice.label)}
          data-autofocus
          value={edit.label}
          onChange={(event) => {
            setEdit(EDITS[event.currentTarget.selectedIndex] ?? edit);
            setValues(["", ""]);
          }}
        />
        {edit.inputs.map(({ label, example, choices }, index) => {
          const shared = {
            label,
            style: { gridColumn: `span ${8 / edit.inputs.length}` },
            value: values[index],
            onChange: (event: { currentTarget: { value: string } }) =>
              setValues(values.with(index, event.currentTarget.value)),
          };
          return choices ? (
            <NativeSelect key={label} {...shared} data={["", ...choices]} />
          ) : (
            <TextInput key={label} {...shared} placeholder={example} spellCheck={false} />
          );
        })}
        <div style={{ gridColumn: "span 12" }}>
          <Button type="submit" variant="default" disabled={!first} loading={plan.isPending}>
            Preview changes
          </Button>
        </div>
      </form>
      {plan.error && <ErrorNote error={plan.error} />}
      {plan.data && <Plan proposal={plan.data} />}
    </div>
  );
}
