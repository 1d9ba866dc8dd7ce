import { NativeSelect, Switch } from "@mantine/core";
import type { TargetDeferred } from "../api/schema";
import { DurationInput } from "../forms/DurationInput";
import { errorsAt, omitUndefined, optionalText } from "../lib/fields";
import type { FieldsProps } from "./kind";

export interface DeferredForm {
  enabled: boolean;
  deadline: string;
  heartbeatTimeout: string;
  onSilence: string;
}

export function deferredForm(deferred: TargetDeferred | undefined): DeferredForm {
  return {
    enabled: deferred !== undefined,
    deadline: deferred?.deadline ?? "",
    heartbeatTimeout: deferred?.heartbeat_timeout ?? "",
    onSilence: deferred?.on_silence ?? "fail",
  };
}

export function deferredOf(form: DeferredForm) {
  if (!form.enabled) return undefined;
  return omitUndefined({
    deadline: optionalText(form.deadline),
    heartbeat_timeout: optionalText(form.heartbeatTimeout),
    on_silence: form.onSilence,
  });
}

/** The inputs of `target.deferred`, for a 12-column grid. */
export function DeferredFields({ value, onChange, errors }: FieldsProps<DeferredForm>) {
  return (
    <>
      <Switch
        style={{ gridColumn: "span 12" }}
        label="Treat 202 as running"
        description="The target continues after its response, and sends the result to the call's report URL."
        checked={value.enabled}
        onChange={(event) => onChange({ enabled: event.currentTarget.checked })}
      />
      {value.enabled && (
        <>
          <DurationInput
            style={{ gridColumn: "span 4" }}
            label="Deadline"
            description="From the call to the result."
            placeholder="1h"
            value={value.deadline}
            error={errorsAt(errors, "target.deferred.deadline")}
            onChange={(event) => onChange({ deadline: event.currentTarget.value })}
          />
          <DurationInput
            style={{ gridColumn: "span 4" }}
            label="Heartbeat timeout"
            description="At least 30s."
            placeholder="none"
            value={value.heartbeatTimeout}
            error={errorsAt(errors, "target.deferred.heartbeat_timeout")}
            onChange={(event) => onChange({ heartbeatTimeout: event.currentTarget.value })}
          />
          <NativeSelect
            style={{ gridColumn: "span 4" }}
            label="On heartbeat timeout"
            description="Waiting opens an incident."
            data={[
              { value: "fail", label: "Fail the attempt" },
              { value: "wait", label: "Wait for its result" },
            ]}
            value={value.onSilence}
            error={errorsAt(errors, "target.deferred.on_silence")}
            onChange={(event) => onChange({ onSilence: event.currentTarget.value })}
          />
        </>
      )}
    </>
  );
}
