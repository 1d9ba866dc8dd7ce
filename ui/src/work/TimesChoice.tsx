import { Radio } from "@mantine/core";
import type { JobPauseIn } from "../api/schema";
import type { Outcome } from "../bulk/requests";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { count } from "../lib/text";
import { shortTime } from "../lib/time";
import "./work.css";

export type Times = NonNullable<JobPauseIn["times"]>;

const MAX_HELD_MS = 24 * 60 * 60 * 1000;
const MAX_NAMED = 10;

/** Whether a pause is short enough for its work to run afterwards. */
export function canHold(until?: string): boolean {
  return Boolean(until) && Date.parse(until ?? "") <= serverTime.now() + MAX_HELD_MS;
}

interface Props {
  /** The result of the pause's dry run. */
  expected: readonly Outcome[];
  until?: string;
  value: Times;
  onChange: (times: Times) => void;
}

/** Names the runs that fall into a pause, and asks what is to become of them. */
export function TimesChoice({ expected, until, value, onChange }: Props) {
  const zone = useZone();
  const runs = expected
    .flatMap(({ name, pausedRuns }) =>
      pausedRuns ? { name, at: Date.parse(pausedRuns.first), more: pausedRuns.total - 1 } : [],
    )
    .sort((one, other) => one.at - other.at);
  const named = runs.slice(0, MAX_NAMED).map(({ name, at, more }) => {
    const first = `${name} at ${shortTime(at, zone, serverTime.now())}`;
    return more > 0 ? `${first} and ${count(more, "more time")}` : first;
  });
  if (runs.length > MAX_NAMED) named.push(count(runs.length - MAX_NAMED, "more job"));
  return (
    <Radio.Group
      label="The runs that fall into this pause"
      description={named.join("; ") || "Every run matters here."}
      value={value}
      onChange={(times) => onChange(times as Times)}
    >
      <div className="work-options">
        {canHold(until) && (
          <Radio
            value="run"
            label="Run them afterwards"
            description="Stopped triggers and deliveries run too."
          />
        )}
        <Radio value="skipped" label="Skip them" description="They are not wanted." />
        <Radio value="owed" label="Decide later" description="They are listed as undone work." />
      </div>
    </Radio.Group>
  );
}
