import { NumberInput, TextInput } from "@mantine/core";
import { errorsAt } from "../lib/form";
import type { MonitorForm } from "./form";

/** When a monitor counts as down. */
export function ExpectationFields({
  form,
  set,
  errors,
}: {
  form: MonitorForm;
  set: (change: Partial<MonitorForm>) => void;
  errors: readonly { field: string; message: string }[];
}) {
  const duration = (
    field: "grace" | "longest_run" | "stale_after",
    label: string,
    description: string,
    placeholder: string,
  ) => (
    <TextInput
      style={{ gridColumn: "span 4" }}
      label={label}
      description={description}
      placeholder={placeholder}
      value={form[field]}
      error={errorsAt(errors, field)}
      onChange={(event) => set({ [field]: event.currentTarget.value })}
    />
  );
  const times = (field: "failures" | "misses", label: string) => (
    <NumberInput
      style={{ gridColumn: "span 4" }}
      label={label}
      description="In a row, until it is down."
      min={1}
      max={100}
      value={form[field]}
      error={errorsAt(errors, field)}
      onChange={(value) => set({ [field]: String(value) })}
    />
  );
  return (
    <div className="fields">
      {form.scheduled &&
        duration(
          "grace",
          "Grace",
          "How late a run's first report may be.",
          "a tenth of the interval",
        )}
      {duration(
        "longest_run",
        "Longest run",
        "From its start to its end.",
        "until it is due again",
      )}
      {duration("stale_after", "Without a heartbeat", "For runs that send them.", "10m")}
      {times("failures", "Failures")}
      {form.scheduled && times("misses", "Misses")}
    </div>
  );
}
