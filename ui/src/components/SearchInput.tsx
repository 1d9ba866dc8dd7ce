import { TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { IconSearch } from "@tabler/icons-react";
import { useEffect, useState } from "react";

/** A list's debounced search input, which ignores spaces at the ends. The `/` shortcut focuses it. */
export function SearchInput({
  label,
  placeholder = "Name, description or target",
  value,
  onChange,
}: {
  label: string;
  placeholder?: string;
  value: string;
  onChange: (value: string) => void;
}) {
  const [draft, setDraft] = useState(value);
  const [debounced] = useDebouncedValue(draft.trim(), 150);
  // biome-ignore lint/correctness/useExhaustiveDependencies: runs only after the debounce
  useEffect(() => {
    if (debounced !== value) onChange(debounced);
  }, [debounced]);
  // The space before the next word must stay in the input.
  useEffect(() => setDraft((typed) => (typed.trim() === value ? typed : value)), [value]);
  return (
    <TextInput
      size="xs"
      className="search"
      data-page-search
      type="search"
      aria-label={label}
      placeholder={placeholder}
      leftSection={<IconSearch size={14} aria-hidden="true" />}
      value={draft}
      onChange={(event) => setDraft(event.currentTarget.value)}
    />
  );
}
