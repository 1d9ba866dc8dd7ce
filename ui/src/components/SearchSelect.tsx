import {
  type ComboboxItem,
  type ComboboxParsedItem,
  type OptionsFilter,
  Select,
  type SelectProps,
} from "@mantine/core";
import type { KeyboardEvent } from "react";
import { withCurrentValue } from "../editor/choices";

const wordsOf = (text: string) => text.toLowerCase().replaceAll("_", " ").trim();

/** The options whose labels contain a text, which may have spaces for underscores. */
export function findOptions(options: readonly ComboboxItem[], text: string): ComboboxItem[] {
  const wanted = wordsOf(text);
  const found = options.filter(({ label }) => wordsOf(label).includes(wanted));
  const exact = found.filter(({ label }) => wordsOf(label) === wanted);
  return exact.length > 0 ? exact : found;
}

const filter: OptionsFilter = ({ options, search, limit }) =>
  findOptions(options.filter(isOption), search).slice(0, limit);

function isOption(item: ComboboxParsedItem): item is ComboboxItem {
  return "value" in item;
}

/** The props of a list in which Enter chooses the first match, and never submits the form. */
export const SEARCHABLE = {
  searchable: true,
  selectFirstOptionOnChange: true,
  nothingFoundMessage: "Nothing matches",
  filter,
  onKeyDown(event: KeyboardEvent<HTMLInputElement>) {
    if (event.key === "Enter" && event.currentTarget.dataset.expanded) event.preventDefault();
  },
} as const;

/** What a text that is left in a list stands for: its only match, or else itself. */
export function resolveTyped(options: readonly ComboboxItem[], text: string): string {
  const [match, other] = findOptions(options, text);
  return match && !other ? match.value : text.trim();
}

type Props = Omit<SelectProps, "data" | "onChange"> & {
  data: readonly string[];
  onChange: (value: string | null) => void;
};

/** A form's list that drops no typed text. If that matches nothing, the server refuses it. */
export function SearchSelect({ data, value, onChange, ...rest }: Props) {
  return (
    <Select
      {...SEARCHABLE}
      data={value ? withCurrentValue(data, value) : data}
      value={value ?? null}
      onChange={onChange}
      onFocus={(event) => event.currentTarget.select()}
      onBlur={({ currentTarget: { value: text } }) => {
        const options = data.map((name) => ({ value: name, label: name }));
        if (text.trim() && text !== value) onChange(resolveTyped(options, text));
      }}
      {...rest}
    />
  );
}
