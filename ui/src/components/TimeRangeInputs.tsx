import { TextInput } from "@mantine/core";
import { useZone } from "../lib/prefs";
import { fromWallTime, toWallTime } from "../lib/time";
import { useUrlState } from "../lib/useUrlState";

const BOUNDS = [
  { name: "since", label: "From", labelWidth: 44 },
  { name: "until", label: "Before", labelWidth: 54 },
] as const;

/** Inputs for the URL's `since` and `until`. `subject` begins their labels: `Scheduled from`. */
export function TimeRangeInputs({ subject }: { subject: string }) {
  const [params, change] = useUrlState();
  const zone = useZone();
  return (
    <div className="pair">
      {BOUNDS.map(({ name, label, labelWidth }) => {
        const current = Date.parse(params.get(name) ?? "");
        return (
          <TextInput
            key={name}
            leftSection={<span className="dim">{label}</span>}
            leftSectionWidth={labelWidth}
            leftSectionPointerEvents="none"
            w={172 + labelWidth}
            size="xs"
            type="datetime-local"
            aria-label={`${subject} ${label.toLowerCase()}`}
            value={Number.isNaN(current) ? "" : toWallTime(current, zone).slice(0, 16)}
            onChange={(event) => {
              const at = fromWallTime(event.currentTarget.value, zone);
              change({ [name]: Number.isNaN(at) ? null : new Date(at).toISOString() });
            }}
          />
        );
      })}
    </div>
  );
}
