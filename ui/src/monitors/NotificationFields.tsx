import { TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { ContactFields } from "../alerts/ContactFields";
import { ChannelsField } from "../components/KnownTags";
import { SearchSelect } from "../components/SearchSelect";
import { errorsAt } from "../lib/form";
import type { MonitorForm } from "./form";
import { monitorPageQuery } from "./queries";

/** The inputs for a monitor's channels, dependency, owner and links. */
export function NotificationFields({
  form,
  set,
  errors,
}: {
  form: MonitorForm;
  set: (change: Partial<MonitorForm>) => void;
  errors: readonly { field: string; message: string }[];
}) {
  const [search, setSearch] = useState("");
  // The input also holds the chosen name, which must not hide the other choices.
  const [text] = useDebouncedValue(search === form.parent ? "" : search.trim(), 150);
  const monitors = useQuery(monitorPageQuery({ limit: 200, text: text || undefined }));
  const others = (monitors.data?.items ?? [])
    .map((monitor) => monitor.name)
    .filter((name) => name !== form.name);
  return (
    <div className="fields">
      <ChannelsField
        style={{ gridColumn: "span 6" }}
        label="Channels"
        description="Leave empty to use rules and default channels."
        value={form.channels}
        error={errorsAt(errors, "channels")}
        onChange={(names) => set({ channels: names })}
      />
      <SearchSelect
        style={{ gridColumn: "span 6" }}
        label="Depends on"
        description="If both are down and alert the same channels, they share one incident."
        placeholder="None"
        onSearchChange={setSearch}
        clearable
        data={others}
        value={form.parent || null}
        error={errorsAt(errors, "parent")}
        onChange={(parent) => set({ parent: parent ?? "" })}
      />
      <TextInput
        style={{ gridColumn: "span 6" }}
        label="Slack user"
        description="The member ID to mention, such as U024BE7LH."
        value={form.mention}
        error={errorsAt(errors, "mention")}
        onChange={(event) => set({ mention: event.currentTarget.value })}
      />
      <ContactFields form={form} set={set} errors={errors} />
    </div>
  );
}
