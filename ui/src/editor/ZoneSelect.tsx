import { Select } from "@mantine/core";
import { allZones } from "../lib/prefs";
import { withCurrentValue } from "./choices";

export function ZoneSelect({
  span,
  onChange,
  ...rest
}: {
  span: number;
  value: string;
  description?: string;
  error: string | undefined;
  onChange: (zone: string) => void;
}) {
  return (
    <Select
      style={{ gridColumn: `span ${span}` }}
      label="Time zone"
      data={withCurrentValue(allZones(), rest.value)}
      searchable
      limit={80}
      // The closed list would otherwise be rendered again with each keystroke in the form.
      comboboxProps={{ keepMounted: false }}
      allowDeselect={false}
      onChange={(zone) => zone && onChange(zone)}
      {...rest}
    />
  );
}
