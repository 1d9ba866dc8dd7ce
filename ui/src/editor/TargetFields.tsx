import type { ReactNode } from "react";
import { KINDS, TARGETS, type TargetForm } from "../targets";
import type { FieldsProps } from "../targets/kind";
import { KindChoice } from "./KindChoice";

export function TargetFields({
  value,
  onChange,
  errors,
  intro,
}: FieldsProps<TargetForm> & { intro: ReactNode }) {
  const { Fields } = TARGETS[value.kind];
  const kinds = KINDS.filter((kind) => kind !== "unknown" || value.unknown);
  // An error about the whole target is displayed at the kind's main input.
  const located = errors.map((error) =>
    error.field === "target" ? { ...error, field: `target.${value.kind}` } : error,
  );
  return (
    <>
      {intro}
      <KindChoice
        value={value.kind}
        onChange={(kind) => onChange({ kind })}
        data={kinds.map((kind) => ({ value: kind, label: TARGETS[kind].label }))}
        rare={["sqs", "amqp", "log", "function"]}
        subject="Target"
      />
      <Fields value={value} onChange={onChange} errors={located} />
    </>
  );
}
