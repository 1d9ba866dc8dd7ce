import { NativeSelect, Switch, TagsInput, TextInput } from "@mantine/core";
import { Advanced, DurationInput } from "../forms";
import type { MonitorEditor } from "./form";
import { KEYWORDS, SUCCESS_CRITERIA, UNMATCHED } from "./successCriteria";

/** Exit codes, keywords and the minimum duration; collapsed unless one is set. */
export function SuccessCriteriaFields({ editor }: { editor: MonitorEditor }) {
  const { form, set } = editor;
  const defaultLabel = form.success_keywords.length ? UNMATCHED.fail : UNMATCHED.succeed;
  return (
    <Advanced
      title="Success criteria"
      summary="Exit codes and keywords"
      open={form.ignore_keywords || SUCCESS_CRITERIA.some((field) => form[field].length)}
    >
      <TextInput
        label="Success codes"
        description="Exit codes besides 0, such as 1, 24."
        {...editor.input("success_codes")}
      />
      <DurationInput
        label="Minimum duration"
        description="A shorter run is a failure."
        placeholder="None"
        {...editor.input("shortest_run")}
      />
      {KEYWORDS.map(([field, label, description]) => (
        <TagsInput
          key={field}
          label={label}
          description={description}
          placeholder="Type and press Enter"
          splitChars={[]}
          isDuplicate={(value, values) => values.includes(value)}
          {...editor.list(field)}
        />
      ))}
      <NativeSelect
        label="If no keyword matches"
        description="Keywords are case-sensitive."
        data={[
          { value: "", label: `${defaultLabel} (default)` },
          ...Object.entries(UNMATCHED).map(([value, label]) => ({ value, label })),
        ]}
        {...editor.input("unmatched")}
      />
      <Switch
        style={{ gridColumn: "span 6" }}
        label="Apply keywords"
        checked={!form.ignore_keywords}
        onChange={(event) => set({ ignore_keywords: !event.currentTarget.checked })}
      />
    </Advanced>
  );
}
