import { Switch, TextInput } from "@mantine/core";
import { useState } from "react";
import { errorsAt } from "../lib/form";
import type { MonitorForm } from "./form";
import { TUNING } from "./tuning";

/** What few monitors need; folded away unless some of it is set, or wrong. */
export function TuningFields({
  form,
  set,
  errors,
}: {
  form: MonitorForm;
  set: (change: Partial<MonitorForm>) => void;
  errors: readonly { field: string; message: string }[];
}) {
  const [open, setOpen] = useState(
    form.post_only || form.resume_on_report || TUNING.some(([field]) => form[field]),
  );
  const wrong = TUNING.some(([field]) => errorsAt(errors, field));
  const choice = (field: "post_only" | "resume_on_report", label: string) => (
    <Switch
      style={{ gridColumn: "span 6" }}
      label={label}
      checked={form[field]}
      onChange={(event) => set({ [field]: event.currentTarget.checked })}
    />
  );
  return (
    <details
      className="form-section tuning"
      open={open || wrong}
      onToggle={(event) => setOpen(event.currentTarget.open)}
    >
      <summary>Fine tuning</summary>
      <div className="fields">
        {TUNING.map(([field, label, description, usual]) => (
          <TextInput
            key={field}
            style={{ gridColumn: "span 6" }}
            label={label}
            description={description}
            placeholder={usual}
            value={form[field]}
            error={errorsAt(errors, field)}
            onChange={(event) => set({ [field]: event.currentTarget.value })}
          />
        ))}
        {choice("post_only", "Only pings by POST count")}
        {choice("resume_on_report", "A report ends a pause")}
      </div>
    </details>
  );
}
