import { TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { IconTag, IconX } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { type KeyboardEvent, useEffect, useId, useState } from "react";
import { jobPageQuery } from "../api/queries";

const MAX_SUGGESTIONS = 12;

/** Filters executions by job name or by job tags. */
export function JobFilter({
  job,
  tags,
  change,
}: {
  job: string;
  tags: readonly string[];
  change: (updates: { job?: string | null; tag?: readonly string[] }) => void;
}) {
  const [tag, setTag] = useState("");
  const addTag = () => {
    const added = tag.trim();
    if (added) change({ tag: [...new Set([...tags, added])] });
    setTag("");
  };
  return (
    <div className="pair">
      <JobInput value={job} onChange={(value) => change({ job: value || null })} />
      <TextInput
        w={132}
        size="xs"
        aria-label="Job tag"
        placeholder="Tag"
        leftSection={<IconTag size={14} aria-hidden="true" />}
        value={tag}
        onChange={(event) => setTag(event.currentTarget.value)}
        onKeyDown={onEnter(addTag)}
        onBlur={addTag}
      />
      {tags.map((name) => (
        <button
          type="button"
          className="chip"
          key={name}
          aria-label={`Remove filter ${name}`}
          onClick={() => change({ tag: tags.filter((other) => other !== name) })}
        >
          # {name} <IconX size={12} aria-hidden="true" />
        </button>
      ))}
    </div>
  );
}

/** A job name input with suggestions. It commits on choosing a suggestion, on Enter and on blur. */
function JobInput({ value, onChange }: { value: string; onChange: (value: string) => void }) {
  const [draft, setDraft] = useState(value);
  const [debounced] = useDebouncedValue(draft.trim(), 200);
  const listId = useId();
  useEffect(() => setDraft(value), [value]);
  const found = useQuery({
    ...jobPageQuery({ text: debounced, limit: MAX_SUGGESTIONS }),
    enabled: debounced !== "" && debounced !== value,
  });
  const names = debounced ? (found.data?.items ?? []).map((job) => job.name) : [];
  const commit = () => {
    if (draft.trim() !== value) onChange(draft.trim());
  };
  return (
    <>
      <TextInput
        w={190}
        size="xs"
        type="search"
        data-page-search
        aria-label="Job"
        placeholder="Job name"
        list={listId}
        value={draft}
        onChange={(event) => {
          const text = event.currentTarget.value;
          setDraft(text);
          if (text === "" || names.includes(text)) onChange(text);
        }}
        onKeyDown={onEnter(commit)}
        onBlur={commit}
      />
      <datalist id={listId}>
        {names.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </>
  );
}

function onEnter(action: () => void) {
  return (event: KeyboardEvent) => {
    if (event.key === "Enter") action();
  };
}
