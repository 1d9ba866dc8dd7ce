import { Button, NativeSelect, TextInput } from "@mantine/core";
import { useIsMutating, useMutation } from "@tanstack/react-query";
import { useState } from "react";
import type { StepOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { DurationInput } from "../forms/DurationInput";
import { EDITS, MONITOR_EDITS } from "./edits";
import { APPLY_MUTATION_KEY, Plan } from "./Plan";
import { type BulkKind, hasEnded, readNamed } from "./reading";
import { requestPlan } from "./requests";

/** Changes one setting of several jobs or monitors, after showing a plan. */
export function BulkEdit({ kind, names }: { kind: BulkKind; names: readonly string[] }) {
  const { namespace } = useSession();
  const edits = kind === "job" ? EDITS : MONITOR_EDITS;
  const [edit, setEdit] = useState(edits[0]);
  const [values, setValues] = useState(["", ""]);
  const [first = "", second = ""] = values.map((value) => value.trim());
  const applying = useIsMutating({ mutationKey: APPLY_MUTATION_KEY }) > 0;
  const plan = useMutation({
    mutationFn: async () => {
      const items = await readNamed(kind, names, namespace);
      const refusalOf = (item: (typeof items)[number]) =>
        hasEnded(item) ? `This job is ${item.status}.` : edit.refusal?.(item.definition);
      const edited = items
        .filter((item) => !refusalOf(item))
        .map((item) => edit.change(item.definition, first, second));
      const proposal = await requestPlan({ [`${kind}s`]: edited }, namespace);
      const planned = new Map(proposal.steps.map((step) => [step.name, step]));
      // Use the versions that were read for the edit, so that later changes cause a conflict.
      const steps = items.map((item): StepOut => {
        const { name, version } = item;
        const step = planned.get(name);
        if (step) return { ...step, version };
        return { kind, name, version, action: "refuse", warning: refusalOf(item) };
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
          data={edits.map((choice) => choice.label)}
          data-autofocus
          value={edit.label}
          onChange={(event) => {
            setEdit(edits[event.currentTarget.selectedIndex] ?? edit);
            setValues(["", ""]);
          }}
        />
        {edit.inputs.map(({ label, example, choices, isDuration }, index) => {
          const shared = {
            label,
            style: { gridColumn: `span ${8 / edit.inputs.length}` },
            value: values[index],
            onChange: (event: { currentTarget: { value: string } }) =>
              setValues(values.with(index, event.currentTarget.value)),
          };
          const Input = isDuration ? DurationInput : TextInput;
          return choices ? (
            <NativeSelect key={label} {...shared} data={["", ...choices]} />
          ) : (
            <Input key={label} {...shared} placeholder={example} spellCheck={false} />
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
