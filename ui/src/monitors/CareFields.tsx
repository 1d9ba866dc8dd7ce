import { ActionIcon, Button, Input, Select, TagsInput, TextInput } from "@mantine/core";
import { IconPlus, IconX } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { channelsQuery } from "../alerts/queries";
import { orChosen } from "../editor/choices";
import { errorsAt } from "../lib/form";
import { linkRow, type MonitorForm } from "./form";
import { someMonitorsQuery } from "./queries";

/** Who hears of it, and what helps them. */
export function CareFields({
  form,
  set,
  errors,
}: {
  form: MonitorForm;
  set: (change: Partial<MonitorForm>) => void;
  errors: readonly { field: string; message: string }[];
}) {
  const channels = useQuery({ ...channelsQuery(), refetchInterval: false, retry: false });
  const monitors = useQuery(someMonitorsQuery({ limit: 200 }));
  const others = (monitors.data?.items ?? [])
    .map((one) => one.name)
    .filter((name) => name !== form.name);
  const change = (id: string, part: { title?: string; url?: string }) =>
    set({ links: form.links.map((link) => (link.id === id ? { ...link, ...part } : link)) });
  return (
    <div className="fields">
      <TagsInput
        style={{ gridColumn: "span 6" }}
        label="Channels"
        description="Leave empty to use rules and default channels."
        data={channels.data?.items.map((one) => one.name) ?? []}
        value={form.channels}
        error={errorsAt(errors, "channels")}
        onChange={(names) => set({ channels: names })}
      />
      <Select
        style={{ gridColumn: "span 6" }}
        label="Depends on"
        description="No alerts are sent while that monitor is down."
        placeholder="None"
        searchable
        clearable
        data={form.parent ? orChosen(others, form.parent) : others}
        value={form.parent || null}
        error={errorsAt(errors, "parent")}
        onChange={(parent) => set({ parent: parent ?? "" })}
      />
      <TextInput
        style={{ gridColumn: "span 6" }}
        label="Owner"
        description="A person, team or email address."
        value={form.owner}
        error={errorsAt(errors, "owner")}
        onChange={(event) => set({ owner: event.currentTarget.value })}
      />
      <TextInput
        style={{ gridColumn: "span 6" }}
        label="Slack user"
        description="The member ID to mention, such as U024BE7LH."
        value={form.mention}
        error={errorsAt(errors, "mention")}
        onChange={(event) => set({ mention: event.currentTarget.value })}
      />
      <Input.Wrapper
        style={{ gridColumn: "1 / -1" }}
        label="Links"
        labelElement="div"
        description="Included in alerts, such as a runbook."
      >
        {form.links.map((link, index) => (
          <div key={link.id} className="link-row">
            <TextInput
              w="28%"
              aria-label={`Title of link ${index + 1}`}
              placeholder="Runbook"
              value={link.title}
              error={errorsAt(errors, `links.${index}.title`)}
              onChange={(event) => change(link.id, { title: event.currentTarget.value })}
            />
            <TextInput
              className="grow"
              type="url"
              aria-label={`URL of link ${index + 1}`}
              placeholder="https://example.com/runbook"
              value={link.url}
              error={errorsAt(errors, `links.${index}.url`)}
              onChange={(event) => change(link.id, { url: event.currentTarget.value })}
            />
            <ActionIcon
              variant="subtle"
              color="gray"
              size={36}
              aria-label={`Remove link ${index + 1}`}
              onClick={() => set({ links: form.links.filter((one) => one.id !== link.id) })}
            >
              <IconX size={15} aria-hidden="true" />
            </ActionIcon>
          </div>
        ))}
        <Button
          mt={6}
          variant="default"
          leftSection={<IconPlus size={14} aria-hidden="true" />}
          disabled={form.links.length >= 10}
          onClick={() => set({ links: [...form.links, linkRow()] })}
        >
          Add link
        </Button>
      </Input.Wrapper>
    </div>
  );
}
