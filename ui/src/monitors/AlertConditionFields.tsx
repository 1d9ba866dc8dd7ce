import { TextInput } from "@mantine/core";
import { Section } from "../forms";
import type { MonitorEditor } from "./form";

/** The inputs that decide when a monitor is down. */
export function AlertConditionFields({ editor }: { editor: MonitorEditor }) {
  const { scheduled } = editor.form;
  return (
    <Section title="Alert conditions">
      {scheduled && (
        <TextInput
          label="Grace period"
          description="How late a run may be."
          placeholder="10% of the interval"
          {...editor.input("grace", 4)}
        />
      )}
      <TextInput
        label="Maximum duration"
        description="From start to finish."
        placeholder="Until the next run"
        {...editor.input("longest_run", 4)}
      />
      <TextInput
        label="Heartbeat timeout"
        description="For runs that send heartbeats."
        placeholder="10m"
        {...editor.input("stale_after", 4)}
      />
      <TextInput
        label="Failure threshold"
        description="Consecutive failed runs."
        inputMode="numeric"
        {...editor.input("failures", 4)}
      />
      {scheduled && (
        <TextInput
          label="Missed run threshold"
          description="Consecutive missed runs."
          inputMode="numeric"
          {...editor.input("misses", 4)}
        />
      )}
    </Section>
  );
}
