import { Button, Stack, Text, TextInput } from "@mantine/core";
import { modals } from "@mantine/modals";
import { useState } from "react";
import { ApiError, messageOf } from "../api/problem";
import type { JobOut, TriggerIn } from "../api/schema";
import { errorsAt } from "../lib/fields";
import { AT_MOST_ONCE_WARNING } from "../lib/labels";

interface Props {
  job: { name: string; delivery?: string; params?: JobOut["params"] };
  /** The parameters of an earlier run, which replace the defaults. */
  earlier: Record<string, string> | undefined;
  onTrigger: (options: TriggerIn) => Promise<void>;
}

/** Opens a dialog for a run's parameters and date. It stays open if the server refuses them. */
export function askForTrigger(
  job: Props["job"],
  earlier: Props["earlier"],
  onTrigger: Props["onTrigger"],
): void {
  modals.open({
    title: `Trigger ${job.name}`,
    children: <TriggerForm job={job} earlier={earlier} onTrigger={onTrigger} />,
  });
}

function TriggerForm({ job, earlier, onTrigger }: Props) {
  const declared = Object.entries(job.params ?? {});
  const [params, setParams] = useState(() =>
    Object.fromEntries(
      declared.map(([name, declaration]) => [name, earlier?.[name] ?? declaration.default ?? ""]),
    ),
  );
  const [fireTime, setFireTime] = useState("");
  const [pending, setPending] = useState(false);
  const [error, setError] = useState<unknown>(null);
  const errors = error instanceof ApiError ? error.fields : [];
  const inputs = ["fire_time", ...declared.map(([name]) => `params.${name}`)];
  const submit = async () => {
    setPending(true);
    try {
      await onTrigger({ params, fire_time: fireTime.trim() || null });
      modals.closeAll();
    } catch (thrown) {
      setError(thrown);
      setPending(false);
    }
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (!pending) void submit();
      }}
    >
      <Stack gap={12}>
        {declared.map(([name, one], index) => (
          <TextInput
            key={name}
            data-autofocus={index === 0 || undefined}
            label={name}
            description={one.description}
            required={one.default === undefined}
            value={params[name]}
            error={errorsAt(errors, `params.${name}`)}
            onChange={(event) => setParams({ ...params, [name]: event.currentTarget.value })}
          />
        ))}
        <TextInput
          data-autofocus={declared.length === 0 || undefined}
          label="Scheduled time"
          description="A past date or time, such as 2026-12-03, in the job's time zone."
          placeholder="Now"
          value={fireTime}
          error={errorsAt(errors, "fire_time")}
          onChange={(event) => setFireTime(event.currentTarget.value)}
        />
        {job.delivery === "at_most_once" && <Text size="sm">{AT_MOST_ONCE_WARNING}</Text>}
        {error !== null && !errorsAt(errors, ...inputs) && (
          <div className="tone-bad" role="alert">
            {messageOf(error)}
          </div>
        )}
      </Stack>
      <Button type="submit" mt={14} loading={pending}>
        Trigger
      </Button>
    </form>
  );
}
