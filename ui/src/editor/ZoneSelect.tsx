import { SearchSelect } from "../components/SearchSelect";
import { allZones } from "../lib/prefs";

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
    <SearchSelect
      style={{ gridColumn: `span ${span}` }}
      label="Time zone"
      data={allZones()}
      limit={80}
      // The closed list would otherwise be rendered again with each keystroke in the form.
      comboboxProps={{ keepMounted: false }}
      allowDeselect={false}
      onChange={(zone) => zone && onChange(zone)}
      {...rest}
    />
  );
}
