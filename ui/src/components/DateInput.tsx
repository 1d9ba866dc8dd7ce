import { TextInput, type TextInputProps } from "@mantine/core";
import { useState } from "react";
import { fromWallTime, toWallTime } from "../lib/time";

/** Without a maximum, browsers take six digits as the year, and do not move on to the hour. */
const MAXIMUMS = { date: "9999-12-31", "datetime-local": "9999-12-31T23:59:59", time: undefined };

/**
 * An input for a date, a time or both. While it has the focus it shows what was typed, whatever its
 * owner makes of that. A half-typed value is empty or absurd, such as the year 0002, and writing
 * another one back would erase the parts that are not being typed.
 */
export function DateInput({
  type,
  value,
  onChange,
  ...rest
}: Omit<TextInputProps, "onBlur"> & { type: keyof typeof MAXIMUMS }) {
  const [typed, setTyped] = useState<string | null>(null);
  return (
    <TextInput
      type={type}
      max={MAXIMUMS[type]}
      {...rest}
      value={typed ?? value}
      onChange={(event) => {
        // A picker can change the value without the focus, and then no blur would follow.
        const input = event.currentTarget;
        setTyped(input === document.activeElement ? input.value : null);
        onChange?.(event);
      }}
      onBlur={() => setTyped(null)}
    />
  );
}

type InstantProps = Omit<TextInputProps, "type" | "value" | "onChange" | "onBlur"> & {
  /** An RFC 3339 instant, or an empty string. */
  value: string;
  zone: string;
  withSeconds?: boolean;
  onChange: (instant: string) => void;
};

/** An input for an instant, as the wall time in a zone. */
export function InstantInput({ value, zone, withSeconds, onChange, ...rest }: InstantProps) {
  const at = Date.parse(value);
  const wall = Number.isNaN(at) ? "" : toWallTime(at, zone);
  return (
    <DateInput
      {...rest}
      type="datetime-local"
      step={withSeconds ? 1 : undefined}
      value={withSeconds ? wall : wall.slice(0, 16)}
      onChange={(event) => {
        const typed = fromWallTime(event.currentTarget.value, zone);
        onChange(Number.isNaN(typed) ? "" : new Date(typed).toISOString());
      }}
    />
  );
}
