import { Textarea } from "@mantine/core";
import { errorsAt } from "../lib/fields";
import type { TargetKind } from "./kind";
import { WithPlaceholders } from "./WithPlaceholders";

export const log: TargetKind<{ log: string }> = {
  label: "Log",
  summary: () => "Writes a log line",
  toForm: (target) => ({ log: target.log ?? "" }),
  toTarget: (form) => ({ log: form.log }),
  Fields: ({ value, onChange, errors }) => (
    <WithPlaceholders onChange={(log) => onChange({ log })}>
      <Textarea
        label="Message"
        description="Written to the server log. No request is sent."
        autosize
        minRows={2}
        value={value.log}
        error={errorsAt(errors, "target.log")}
      />
    </WithPlaceholders>
  ),
};
