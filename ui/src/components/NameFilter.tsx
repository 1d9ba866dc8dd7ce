import { TextInput, type TextInputProps } from "@mantine/core";
import { useEffect, useState } from "react";

/** A filter for an exact name. It is applied on Enter, on blur and when it is emptied. */
export function NameFilter({
  value,
  onChange,
  ...rest
}: { value: string; onChange: (value: string) => void } & Omit<
  TextInputProps,
  "value" | "onChange"
>) {
  const [text, setText] = useState(value);
  useEffect(() => setText(value), [value]);
  const commit = () => {
    if (text.trim() !== value) onChange(text.trim());
  };
  return (
    <TextInput
      size="xs"
      type="search"
      spellCheck={false}
      autoCapitalize="none"
      {...rest}
      value={text}
      onChange={(event) => {
        setText(event.currentTarget.value);
        if (event.currentTarget.value === "") onChange("");
      }}
      onKeyDown={(event) => event.key === "Enter" && commit()}
      onBlur={commit}
    />
  );
}
