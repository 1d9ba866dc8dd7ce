import { MultiSelect, NativeSelect, Switch, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { Severity } from "../api/schema";
import { Segments } from "../components/Segments";
import { errorsAt } from "../lib/form";
import { capital } from "../lib/text";
import { channelsQuery } from "./queries";
import { type RuleForm, TROUBLES } from "./ruleForm";
import { ScopeFields } from "./ScopeFields";
import { SEVERITIES, troubleLabel } from "./words";

interface Props {
  form: RuleForm;
  set: (change: Partial<RuleForm>) => void;
  errors: readonly { field: string; message: string }[];
}

/** What a rule is made of, from what goes down to whom it concerns. */
export function RuleFields({ form, set, errors }: Props) {
  return (
    <>
      <section className="form-section">
        <h2>What goes down</h2>
        <p>The rule applies to these, unless an earlier rule matches.</p>
        <div className="fields">
          <ScopeFields value={form.when} errors={errors} onChange={(when) => set({ when })} />
        </div>
      </section>
      <Told form={form} set={set} errors={errors} />
      <What form={form} set={set} errors={errors} />
      <Until form={form} set={set} errors={errors} />
      <section className="form-section">
        <h2>What else</h2>
        <p>Stop calling a job that keeps failing.</p>
        <div className="fields">
          <TextInput
            style={{ gridColumn: "span 4" }}
            label="Pause a job after"
            description="Consecutive failures."
            placeholder="never"
            inputMode="numeric"
            value={form.pause_after}
            error={errorsAt(errors, "pause_after")}
            onChange={(event) => set({ pause_after: event.currentTarget.value })}
          />
          <Switch
            style={{ gridColumn: "span 12" }}
            label="On"
            description="A disabled rule is skipped."
            checked={form.enabled}
            onChange={(event) => set({ enabled: event.currentTarget.checked })}
          />
        </div>
      </section>
    </>
  );
}

function Told({ form, set, errors }: Props) {
  return (
    <section className="form-section">
      <h2>Who is notified</h2>
      <p>A monitor's own channels take precedence.</p>
      <div className="choice">
        <Segments
          label="Who is notified"
          value={form.told}
          onChange={(told) => set({ told })}
          data={[
            { value: "default", label: "Default channels" },
            { value: "these", label: "These" },
            { value: "nobody", label: "Nobody" },
          ]}
        />
      </div>
      <div className="fields">
        {form.told === "these" && (
          <Channels
            span={6}
            label="Channels"
            value={form.channels}
            error={errorsAt(errors, "channels")}
            onChange={(channels) => set({ channels })}
          />
        )}
        <NativeSelect
          style={{ gridColumn: "span 6" }}
          label="Severity"
          data={[
            { value: "", label: "depends on the trouble" },
            ...SEVERITIES.map((one) => ({ value: one, label: one })),
          ]}
          value={form.severity}
          error={errorsAt(errors, "severity")}
          onChange={(event) => set({ severity: event.currentTarget.value as Severity | "" })}
        />
        <Switch
          style={{ gridColumn: "span 12" }}
          label="Notify on recovery"
          checked={form.recovered}
          onChange={(event) => set({ recovered: event.currentTarget.checked })}
        />
      </div>
    </section>
  );
}

function What({ form, set, errors }: Props) {
  return (
    <section className="form-section">
      <h2>What counts</h2>
      <p>Leave empty for all.</p>
      <fieldset className="chips" style={{ border: 0, padding: 0, margin: "0 0 12px" }}>
        <legend className="sr-only">Troubles</legend>
        {TROUBLES.map((one) => (
          <button
            type="button"
            key={one}
            className="chip"
            aria-pressed={form.on.includes(one)}
            onClick={() =>
              set({
                on: form.on.includes(one)
                  ? form.on.filter((other) => other !== one)
                  : [...form.on, one],
              })
            }
          >
            {capital(troubleLabel(one))}
          </button>
        ))}
      </fieldset>
      <div className="fields">
        <TextInput
          style={{ gridColumn: "span 4" }}
          label="Failures in a row"
          description="Before an alert is sent."
          inputMode="numeric"
          value={form.failures}
          error={errorsAt(errors, "failures")}
          onChange={(event) => set({ failures: event.currentTarget.value })}
        />
        <TextInput
          style={{ gridColumn: "span 4" }}
          label="Late by more than"
          description="Of jobs, such as 5m."
          placeholder="no alert"
          value={form.late}
          error={errorsAt(errors, "late")}
          onChange={(event) => set({ late: event.currentTarget.value })}
        />
        <TextInput
          style={{ gridColumn: "span 4" }}
          label="Takes longer than"
          description="Of jobs, such as 1h."
          placeholder="no alert"
          value={form.longest_run}
          error={errorsAt(errors, "longest_run")}
          onChange={(event) => set({ longest_run: event.currentTarget.value })}
        />
      </div>
    </section>
  );
}

function Until({ form, set, errors }: Props) {
  return (
    <section className="form-section">
      <h2>Until somebody acknowledges</h2>
      <p>An acknowledgement stops both for 24 hours.</p>
      <div className="fields">
        <TextInput
          style={{ gridColumn: "span 4" }}
          label="Remind every"
          description="5m or more."
          placeholder="never"
          value={form.remind}
          error={errorsAt(errors, "remind")}
          onChange={(event) => set({ remind: event.currentTarget.value })}
        />
        <TextInput
          style={{ gridColumn: "span 4" }}
          label="Escalate after"
          description="From the first message on."
          placeholder="never"
          value={form.escalate_after}
          error={errorsAt(errors, "escalate", "escalate.after")}
          onChange={(event) => set({ escalate_after: event.currentTarget.value })}
        />
        <Channels
          span={4}
          label="Escalate to"
          description="By channel."
          value={form.escalate_to}
          error={errorsAt(errors, "escalate.channels")}
          onChange={(escalate_to) => set({ escalate_to })}
        />
      </div>
    </section>
  );
}

function Channels({
  span,
  value,
  ...rest
}: {
  span: number;
  label: string;
  description?: string;
  value: string[];
  error: string | undefined;
  onChange: (names: string[]) => void;
}) {
  const channels = useQuery(channelsQuery());
  const known = (channels.data?.items ?? []).map((one) => one.name);
  return (
    <MultiSelect
      style={{ gridColumn: `span ${span}` }}
      size="sm"
      // One that was deleted stays until somebody takes it away.
      data={[...new Set([...known, ...value])]}
      value={value}
      placeholder={value.length ? "" : "none"}
      {...rest}
    />
  );
}
