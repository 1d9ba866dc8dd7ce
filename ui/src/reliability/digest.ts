import type { DigestOut } from "../api/schema";
import type { Resource } from "../forms";

export const NEW_DIGEST = {
  name: "",
  title: "",
  channel: "",
  every: "week",
  tags: [] as string[],
  enabled: true,
};

export const DIGEST: Resource<typeof NEW_DIGEST, DigestOut> = {
  noun: "digest",
  path: "/digests",
  queryKey: "digests",
  readOnly: ["next_at"],
  toForm: ({ name, title, channel, every, tags, enabled }) => ({
    name,
    title,
    channel,
    every,
    tags,
    enabled,
  }),
  toBody: (form) => ({ ...form, name: form.name.trim() }),
  deletion: "Its channel no longer receives the reliability summary.",
};
