import { Textarea } from "@mantine/core";
import type { Definition } from "../lib/definition";
import { errorsAt, formatJson, optionalJson } from "../lib/fields";
import type { TargetKind } from "./kind";

/** The fallback for kinds without a component: read-only, and saved unchanged. */
export const unknown: TargetKind<{ unknown: string }> = {
  label: "Unchanged",
  summary(target) {
    const [kind, value] = Object.entries(target)[0] ?? [];
    return `${kind}: ${typeof value === "string" ? value : JSON.stringify(value)}`;
  },
  toForm: (_, exact) => ({ unknown: formatJson(exact) }),
  toTarget: (form, errors) => optionalJson(form.unknown, "target", errors) as Definition,
  Fields: ({ value, errors }) => (
    <Textarea
      label="Target"
      description="This target type cannot be edited here. Saving keeps it unchanged."
      readOnly
      autosize
      maxRows={24}
      classNames={{ input: "mono" }}
      value={value.unknown}
      error={errorsAt(errors, "target")}
    />
  ),
};
