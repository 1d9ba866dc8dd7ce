import { TextInput } from "@mantine/core";
import { useParams } from "react-router";
import type { PoolOut } from "../api/schema";
import { DurationInput, EditResource, FormPage, NameInput, type Resource, Section } from "../forms";
import { optionalNumber, optionalText } from "../lib/fields";
import { poolPage } from "../pools/query";

const NEW_POOL = {
  name: "",
  description: "",
  concurrency: "1",
  rate: "",
  burst: "",
  max_wait: "",
  expire_after: "",
};

const POOL: Resource<typeof NEW_POOL, PoolOut> = {
  noun: "pool",
  path: "/pools",
  queryKey: "pools",
  readOnly: ["paused", "held_until", "running", "waiting", "waiting_since"],
  page: (pool) => poolPage(pool.name),
  toForm: (pool) => ({
    name: pool.name,
    description: pool.description,
    concurrency: String(pool.concurrency ?? ""),
    rate: pool.rate ?? "",
    burst: String(pool.burst ?? ""),
    max_wait: pool.max_wait,
    expire_after: pool.expire_after ?? "",
  }),
  toBody: (form) => ({
    name: form.name.trim(),
    description: form.description,
    concurrency: optionalNumber(form.concurrency),
    rate: optionalText(form.rate),
    burst: optionalNumber(form.burst),
    max_wait: optionalText(form.max_wait),
    expire_after: optionalText(form.expire_after),
  }),
  deletion: "A pool can be deleted only if no job uses it.",
};

export default function PoolEditor() {
  return (
    <EditResource resource={POOL} name={useParams().ref} blank={NEW_POOL}>
      {(editor) => (
        <FormPage editor={editor}>
          <Section title="General">
            <NameInput editor={editor} />
            <TextInput label="Description" {...editor.input("description", 12)} />
          </Section>
          <Section title="Limits" description="Changes also apply to runs that are waiting.">
            <TextInput
              label="Concurrency"
              description="Attempts that may run at once. 0 pauses the pool."
              placeholder="No limit"
              inputMode="numeric"
              {...editor.input("concurrency", 12)}
            />
            <TextInput
              label="Rate"
              description="Such as 10/second, 600/minute or 1000/hour."
              placeholder="No limit"
              {...editor.input("rate", 6)}
            />
            <TextInput
              label="Burst"
              description="Attempts that may start together."
              placeholder="Evenly spaced"
              inputMode="numeric"
              {...editor.input("burst", 6)}
            />
          </Section>
          <Section title="Long waits">
            <DurationInput
              label="Maximum wait"
              description="A longer wait opens an incident."
              placeholder="15m"
              {...editor.input("max_wait", 6)}
            />
            <DurationInput
              label="Expire after"
              description="A longer wait cancels the run."
              placeholder="Never"
              {...editor.input("expire_after", 6)}
            />
          </Section>
        </FormPage>
      )}
    </EditResource>
  );
}
