import { Checkbox, NativeSelect, TextInput } from "@mantine/core";
import { IconTag, IconX } from "@tabler/icons-react";
import { useState } from "react";
import { useSession } from "../api/session";
import { DateInput } from "../components/DateInput";
import { serverTime } from "../lib/clock";
import { useUrlState } from "../lib/useUrlState";
import { addDays, isoDate, monthName, recentMonths } from "./format";

/** The period and scope of a report, kept in the URL. */
export function Filters() {
  const [params, change] = useUrlState();
  const { allNamespaces, namespaces } = useSession();
  const [tagText, setTagText] = useState("");
  const tags = params.getAll("tag");
  const month = params.get("month");
  const custom = month === null && (params.has("from") || params.has("to"));
  const today = isoDate(serverTime.now());
  const months = new Set([...recentMonths(serverTime.now()), ...(month ? [month] : [])]);
  const choose = (value: string) =>
    change(
      value === "custom"
        ? { month: null, from: addDays(today, -29), to: today }
        : { month: value, from: null, to: null },
    );
  const addTag = () => {
    if (tagText.trim()) change({ tag: [...new Set([...tags, tagText.trim()])] });
    setTagText("");
  };
  return (
    <div className="toolbar">
      <NativeSelect
        size="xs"
        aria-label="Time range"
        value={custom ? "custom" : (month ?? "")}
        data={[
          { value: "", label: "Last 30 days" },
          ...[...months].map((value) => ({ value, label: monthName(value) })),
          { value: "custom", label: "Custom range" },
        ]}
        onChange={(event) => choose(event.currentTarget.value)}
      />
      {custom &&
        (["from", "to"] as const).map((name) => (
          <DateInput
            key={name}
            size="xs"
            type="date"
            aria-label={name === "from" ? "First day" : "Last day"}
            value={params.get(name) ?? ""}
            onChange={({ currentTarget: { value } }) => {
              // While a year is being typed, the value is 0002, 0020 and so on.
              if (value.startsWith("2")) change({ [name]: value });
            }}
          />
        ))}
      <TextInput
        w={150}
        size="xs"
        aria-label="Filter by tag"
        placeholder="Filter by tag"
        leftSection={<IconTag size={14} aria-hidden="true" />}
        value={tagText}
        onChange={(event) => setTagText(event.currentTarget.value)}
        onKeyDown={(event) => event.key === "Enter" && addTag()}
        onBlur={addTag}
      />
      {tags.map((tag) => (
        <Chip
          key={tag}
          text={`Tag: ${tag}`}
          remove={() => change({ tag: tags.filter((other) => other !== tag) })}
        />
      ))}
      {params.has("job") && (
        <Chip text={`Job: ${params.get("job")}`} remove={() => change({ job: null })} />
      )}
      {params.has("monitor") && (
        <Chip text={`Monitor: ${params.get("monitor")}`} remove={() => change({ monitor: null })} />
      )}
      {allNamespaces && (namespaces.length > 1 || params.has("all")) && (
        <Checkbox
          size="xs"
          className="toolbar-end"
          label="All namespaces"
          checked={params.has("all")}
          onChange={(event) => change({ all: event.currentTarget.checked ? "1" : null, by: null })}
        />
      )}
    </div>
  );
}

function Chip({ text, remove }: { text: string; remove: () => void }) {
  return (
    <button
      type="button"
      className="chip filter-chip"
      data-tip={text}
      aria-label={`Remove filter ${text}`}
      onClick={remove}
    >
      <span className="cut">{text}</span> <IconX size={12} aria-hidden="true" />
    </button>
  );
}
