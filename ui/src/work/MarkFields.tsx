import { Radio, TextInput } from "@mantine/core";
import type { MarkIn } from "../api/schema";
import { MAX_NOTE } from "../components/askForNote";

type Status = MarkIn["status"];

export function MarkStatus({
  status,
  onStatus,
}: {
  status: Status;
  onStatus: (s: Status) => void;
}) {
  return (
    <Radio.Group label="Mark as" value={status} onChange={(value) => onStatus(value as Status)}>
      <div className="work-options">
        <Radio value="done" label="Done" description="The work was done, for example by hand." />
        <Radio value="skipped" label="Skipped" description="The work is not wanted." />
      </div>
    </Radio.Group>
  );
}

export function MarkNote({ note, onNote }: { note: string; onNote: (note: string) => void }) {
  return (
    <TextInput
      label="Note"
      description="Why? Shown with your name."
      maxLength={MAX_NOTE}
      autoComplete="off"
      value={note}
      onChange={(event) => onNote(event.currentTarget.value)}
    />
  );
}
