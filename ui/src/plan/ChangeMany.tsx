import { Button, NativeSelect, TextInput } from "@mantine/core";
import { useIsMutating, useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { useSession } from "../api/session";
import { Problem } from "../components/Problem";
import { EDITS } from "./edits";
import { APPLYING, Plan } from "./Plan";
import { readJobs } from "./reading";
import { makePlan, type Step } from "./steps";
import { hasEnded } from "./things";

/** Changes one thing in all of these jobs, with a plan first. */
export function ChangeMany({ names }: { names: readonly string[] }) {
  const { namespace } = useSession();
  const [edit, setEdit] = useState(EDITS[0]);
  const [values, setValues] = useState(["", ""]);
  const [first = "", second = ""] = values.map((one) => one.trim());
  const applying = useIsMutating({ mutationKey: APPLYING }) > 0;
  const plan = useMutation({
    mutationFn: async () => {
      const jobs = await readJobs(names, namespace);
      const wanted = jobs
        .filter((job) => !hasEnded(job))
        .map((job) => ({ ...job, definition: edit.change(job.definition, first, second) }));
      const ended = jobs
        .filter(hasEnded)
        .map((thing): Step => ({ thing, act: "refuse", notes: [`This job is ${thing.status}.`] }));
      return ended.concat(await makePlan(wanted, namespace, jobs));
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
          data={EDITS.map((one) => one.label)}
          data-autofocus
          value={edit.label}
          onChange={(event) => {
            setEdit(EDITS[event.currentTarget.selectedIndex] ?? edit);
            setValues(["", ""]);
          }}
        />
        {edit.asks.map(({ label, example, choices }, index) => {
          const shared = {
            label,
            style: { gridColumn: `span ${8 / edit.asks.length}` },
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
      {plan.error && <Problem error={plan.error} />}
      {plan.data && <Plan steps={plan.data} namespace={namespace} />}
    </div>
  );
}
