import { MultiSelect, type MultiSelectProps, NativeSelect, Switch, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { RuleOut } from "../api/schema";
import { Segments } from "../components/Segments";
import { Chips, DurationInput, type Editor, NameInput, Section } from "../forms";
import { errorsAt } from "../lib/fields";
import { capitalize } from "../lib/text";
import { SEVERITIES } from "./format";
import { channelsQuery } from "./queries";
import { ALERT_TYPE_OPTIONS, ALERT_TYPES, type RuleForm } from "./ruleForm";
import { ScopeFields } from "./ScopeFields";

export function RuleFields({ editor }: { editor: Editor<RuleForm, RuleOut> }) {
  const { form, set, errors } = editor;
  return (
    <>
      <Section>
        <NameInput editor={editor} />
        <Switch label="Enabled" {...editor.toggle("enabled")} />
      </Section>
      <Section title="Scope" description="The rule applies unless an earlier rule matches.">
        <ScopeFields value={form.when} errors={errors} onChange={(when) => set({ when })} />
      </Section>
      <Section title="Notifications" description="A monitor's own channels take precedence.">
        <div style={{ gridColumn: "1 / -1" }}>
          <Segments
            label="Notify"
            value={form.recipients}
            onChange={(recipients) => set({ recipients })}
            data={[
              { value: "default", label: "Default channels" },
              { value: "these", label: "Selected" },
              { value: "nobody", label: "Nobody" },
            ]}
          />
        </div>
        {form.recipients === "these" && (
          <ChannelSelect label="Channels" {...editor.list("channels")} />
        )}
        <NativeSelect
          label="Severity"
          data={[
            { value: "", label: "By alert type" },
            ...SEVERITIES.map((level) => ({ value: level, label: capitalize(level) })),
          ]}
          {...editor.input("severity")}
        />
        <Switch label="Notify on recovery" {...editor.toggle("recovered")} />
      </Section>
      <Section title="Conditions">
        <Chips
          label="Alert types (all if none is selected)"
          options={ALERT_TYPES.map((type) => [type, ALERT_TYPE_OPTIONS[type].label] as const)}
          value={form.on}
          onChange={(on) => set({ on })}
        />
        <TextInput
          label="Failure threshold"
          description="Consecutive failures."
          inputMode="numeric"
          {...editor.input("failures", 4)}
        />
        <TextInput
          label="Maximum failed (%)"
          description="Of the last 20 runs."
          placeholder={Number(form.failures) > 1 ? "40" : "Default"}
          inputMode="numeric"
          {...editor.input("failed_percent", 4)}
        />
        <DurationInput
          label="Maximum delay"
          description="Jobs only, such as 5m."
          placeholder="No limit"
          {...editor.input("late", 4)}
        />
        <DurationInput
          label="Maximum duration"
          description="Jobs only, such as 1h."
          placeholder="No limit"
          {...editor.input("longest_run", 4)}
        />
        <TextInput
          label="Maximum skipped (%)"
          description="Of a job's last 20 runs."
          placeholder="No limit"
          inputMode="numeric"
          {...editor.input("skipped_percent", 4)}
        />
      </Section>
      <Section
        title="Escalation"
        description="Acknowledging an incident stops reminders and escalation for 24 hours."
      >
        <DurationInput
          label="Remind every"
          description="At least 5m."
          placeholder="Never"
          {...editor.input("remind", 4)}
        />
        <DurationInput
          label="Escalate after"
          description="Since the first notification."
          placeholder="Never"
          {...editor.input("escalate_after", 4)}
          error={errorsAt(errors, "escalate.after")}
        />
        <ChannelSelect
          label="Escalate to"
          description="One or more channels."
          {...editor.list("escalate_to", 4)}
          error={errorsAt(errors, "escalate.channels")}
        />
        <TextInput
          label="Pause job after"
          description="Consecutive failures."
          placeholder="Never"
          inputMode="numeric"
          {...editor.input("pause_after", 4)}
        />
      </Section>
    </>
  );
}

function ChannelSelect({ value, ...rest }: MultiSelectProps & { value: string[] }) {
  const channels = useQuery(channelsQuery());
  const known = (channels.data?.items ?? []).map((channel) => channel.name);
  return (
    <MultiSelect
      size="sm"
      // A deleted channel stays selected until the user removes it.
      data={[...new Set([...known, ...value])]}
      value={value}
      placeholder={value.length ? "" : "None"}
      {...rest}
    />
  );
}
