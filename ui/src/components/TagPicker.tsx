import { Select } from "@mantine/core";
import { IconTag, IconX } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { tagsQuery } from "../api/queries";
import { SEARCHABLE } from "./SearchSelect";

/** Filters a list by tags: offers those in use, and shows the chosen ones as chips. */
export function TagPicker({
  kind,
  tags,
  onChange,
}: {
  kind: "job" | "monitor";
  tags: readonly string[];
  onChange: (tags: string[]) => void;
}) {
  const [opened, setOpened] = useState(false);
  const [search, setSearch] = useState("");
  const used = useQuery({ ...tagsQuery(kind), enabled: opened });
  const offered = (used.data?.items ?? []).filter((item) => !tags.includes(item.name));
  return (
    <>
      <Select
        w={104}
        size="xs"
        aria-label="Filter by tag"
        placeholder="Tag"
        leftSection={<IconTag size={14} aria-hidden="true" />}
        comboboxProps={{ width: 240, position: "bottom-start" }}
        {...SEARCHABLE}
        limit={100}
        nothingFoundMessage={used.isPending ? "Loading…" : "No tags found"}
        data={offered.map(({ name, count }) => ({ value: name, label: `${name} (${count})` }))}
        value={null}
        searchValue={search}
        onSearchChange={setSearch}
        onDropdownOpen={() => setOpened(true)}
        onDropdownClose={() => setOpened(false)}
        onChange={(tag) => {
          if (tag) onChange([...tags, tag]);
          setSearch("");
        }}
      />
      {tags.map((tag) => (
        <button
          type="button"
          className="chip"
          key={tag}
          aria-label={`Remove filter ${tag}`}
          onClick={() => onChange(tags.filter((item) => item !== tag))}
        >
          # {tag} <IconX size={12} aria-hidden="true" />
        </button>
      ))}
    </>
  );
}
