import { Switch, TextInput } from "@mantine/core";
import { Advanced, DurationInput } from "../forms";
import { type MonitorEditor, NEW_MONITOR } from "./form";

const CONDITIONS = [
  "longest_run",
  "stale_after",
  "failures",
  "misses",
  "accept_unproven",
  "accept_status_1",
  "any_host",
] as const;

/** The inputs that decide when a monitor is down; collapsed unless one is set. */
export function AlertConditionFields({ editor }: { editor: MonitorEditor }) {
  const { scheduled } = editor.form;
  const used = CONDITIONS.some((field) => editor.form[field] !== NEW_MONITOR[field]);
  return (
    <Advanced title="Alert conditions" summary="Durations and thresholds" open={used}>
      <DurationInput
        label="Maximum duration"
        description="From start to finish."
        placeholder="Until the next run"
        {...editor.input("longest_run")}
      />
      <DurationInput
        label="Heartbeat timeout"
        description="For runs that send heartbeats."
        placeholder="10m"
        {...editor.input("stale_after")}
      />
      <TextInput
        label="Failure threshold"
        description="Consecutive failed runs."
        inputMode="numeric"
        {...editor.input("failures")}
      />
      {scheduled && (
        <TextInput
          label="Missed run threshold"
          description="Consecutive missed runs."
          inputMode="numeric"
          {...editor.input("misses")}
        />
      )}
      <Switch
        label="Accept unproven runs"
        description="Unknown results and skips do not warn."
        {...editor.toggle("accept_unproven", 6)}
      />
      <Switch
        label="Status 1 is normal here"
        description="For a watched crontab line with a guard."
        {...editor.toggle("accept_status_1", 6)}
      />
      <Switch
        label="Allow several hosts"
        description="No warning if they report the same runs."
        {...editor.toggle("any_host", 6)}
      />
    </Advanced>
  );
}
