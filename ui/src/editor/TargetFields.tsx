import type { ReactNode } from "react";
import { Segments } from "../components/Segments";
import { KINDS, TARGETS, type TargetForm } from "../targets";
import type { FieldsProps } from "../targets/kind";

const PLACEHOLDERS = [
  "fire_time",
  "fire_time_ms",
  "fire_time_s",
  "fire_date",
  "fire_date-1",
  "period_date",
  "period_key",
  "since",
  "param.NAME",
  "execution_id",
  "job_id",
  "job_name",
  "attempt",
];

export function TargetFields({
  value,
  onChange,
  errors,
  intro,
}: FieldsProps<TargetForm> & { intro: ReactNode }) {
  const { Fields, placeholders } = TARGETS[value.kind];
  const kinds = KINDS.filter((kind) => kind !== "unknown" || value.unknown);
  // An error about the whole target is displayed at the kind's main input.
  const located = errors.map((error) =>
    error.field === "target" ? { ...error, field: `target.${value.kind}` } : error,
  );
  return (
    <>
      <div className="choice">
        <Segments
          value={value.kind}
          onChange={(kind) => onChange({ kind: kind as TargetForm["kind"] })}
          data={kinds.map((kind) => ({ value: kind, label: TARGETS[kind].label }))}
          label="Target type"
        />
      </div>
      {intro}
      <Fields value={value} onChange={onChange} errors={located} />
      {placeholders && (
        <p className="dim" style={{ margin: "10px 0 0" }}>
          Placeholders:{" "}
          {PLACEHOLDERS.map((name) => (
            <span key={name}>
              <code className="nowrap">{`{{ ${name} }}`}</code>{" "}
            </span>
          ))}
        </p>
      )}
    </>
  );
}
