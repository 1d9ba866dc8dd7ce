import { Radio } from "@mantine/core";
import type { JobPauseIn } from "../api/schema";
import "./work.css";

export type Times = NonNullable<JobPauseIn["times"]>;

/** Whether the scheduled times in a pause are listed as undone work, or skipped. */
export function TimesChoice({
  value,
  onChange,
}: {
  value: Times;
  onChange: (times: Times) => void;
}) {
  return (
    <Radio.Group
      label="Every run matters here. The runs that fall in this pause are"
      value={value}
      onChange={(times) => onChange(times as Times)}
    >
      <div className="work-options">
        <Radio
          value="owed"
          label="Listed as undone work"
          description="You run or skip them when you resume."
        />
        <Radio value="skipped" label="Skipped" description="They are not wanted." />
      </div>
    </Radio.Group>
  );
}
