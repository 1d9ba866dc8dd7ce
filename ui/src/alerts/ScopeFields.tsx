import { NativeSelect, TagsInput } from "@mantine/core";
import type { ScopeOut, SubjectKind } from "../api/schema";
import { TagsField } from "../components/KnownTags";
import { errorsAt } from "../lib/form";

type Errors = readonly { field: string; message: string }[];

/** Keeps the text input narrow enough to fit beside the first tag. */
const NARROW_INPUT = { inputField: { minWidth: 40 } };

/** The choice of a scope that has no kinds, and is incomplete without tags or names. */
const MATCHING = { value: "matching", label: "Matching tags or names" };

/** Inputs that select the subjects of a rule or silence. An empty scope matches everything. */
export function ScopeFields({
  value,
  errors,
  onChange,
  everything,
}: {
  value: ScopeOut;
  errors: Errors;
  onChange: (value: ScopeOut) => void;
  /** For a form in which an empty scope must be chosen: whether it has been. */
  everything?: { chosen: boolean; onChange: (chosen: boolean) => void };
}) {
  const change = (patch: Partial<ScopeOut>) => onChange({ ...value, ...patch });
  const withoutKind = everything?.chosen === false ? MATCHING.value : "";
  const optional = withoutKind && value.kinds.length === 0 ? "" : "Optional. ";
  return (
    <>
      <NativeSelect
        style={{ gridColumn: "span 4" }}
        label="Applies to"
        description="Resource type."
        data={[
          ...(everything ? [MATCHING] : []),
          { value: "", label: "Everything" },
          { value: "job", label: "Jobs" },
          { value: "monitor", label: "Monitors" },
          { value: "component", label: "Components, such as runners" },
        ]}
        value={value.kinds.length === 1 ? value.kinds[0] : withoutKind}
        error={errorsAt(errors, "when.kinds")}
        onChange={(event) => {
          const choice = event.currentTarget.value;
          change({ kinds: choice && choice !== MATCHING.value ? [choice as SubjectKind] : [] });
          everything?.onChange(choice === "");
        }}
      />
      <TagsField
        selects
        style={{ gridColumn: "span 4" }}
        label="Tags"
        description={`${optional}Matches any of them.`}
        acceptValueOnBlur
        styles={NARROW_INPUT}
        value={value.tags}
        error={errorsAt(errors, "when.tags")}
        onChange={(tags) => change({ tags })}
      />
      <TagsInput
        style={{ gridColumn: "span 4" }}
        label="Names"
        description={`${optional}Use * as a wildcard.`}
        acceptValueOnBlur
        styles={NARROW_INPUT}
        value={value.names}
        error={errorsAt(errors, "when.names")}
        onChange={(names) => change({ names })}
      />
    </>
  );
}
