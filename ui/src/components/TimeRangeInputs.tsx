import { useZone } from "../lib/prefs";
import { useUrlState } from "../lib/useUrlState";
import { InstantInput } from "./DateInput";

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
      {BOUNDS.map(({ name, label, labelWidth }) => (
        <InstantInput
          key={name}
          leftSection={<span className="dim">{label}</span>}
          leftSectionWidth={labelWidth}
          leftSectionPointerEvents="none"
          w={172 + labelWidth}
          size="xs"
          aria-label={`${subject} ${label.toLowerCase()}`}
          value={params.get(name) ?? ""}
          zone={zone}
          onChange={(instant) => change({ [name]: instant })}
        />
      ))}
    </div>
  );
}
