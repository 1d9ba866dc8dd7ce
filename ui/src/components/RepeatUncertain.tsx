import { Checkbox } from "@mantine/core";
import { count } from "../lib/text";

interface Props {
  /** How many periods are left out without it. */
  periods: number;
  checked: boolean;
  onChange: (checked: boolean) => void;
}

/** The option `repeat_uncertain` of a retry or a backfill. */
export function RepeatUncertain({ periods, checked, onChange }: Props) {
  const result = checked ? "The work may be done twice." : "Left out unless you select this.";
  return (
    <Checkbox
      label={`Repeat ${count(periods, "uncertain period")}`}
      description={`An at-most-once call got no response, and may have succeeded. ${result}`}
      checked={checked}
      onChange={(event) => onChange(event.currentTarget.checked)}
    />
  );
}
