import { Button, Group, Stack, Text, TextInput } from "@mantine/core";
import { modals } from "@mantine/modals";
import type { ReactNode } from "react";

export const MAX_NOTE = 500;

interface NotePrompt {
  title: string;
  /** What the action does. */
  text?: string;
  /** Further inputs; their values arrive in `form`. */
  fields?: ReactNode;
  labels: { confirm: string; cancel?: string };
  danger?: boolean;
  onConfirm: (note: string | null, form: FormData) => void;
}

/** Opens a dialog that confirms an action and accepts an optional note. */
export function askForNote({ title, text, fields, labels, danger, onConfirm }: NotePrompt) {
  modals.open({
    title,
    children: (
      <form
        onSubmit={(event) => {
          event.preventDefault();
          const form = new FormData(event.currentTarget);
          modals.closeAll();
          onConfirm(String(form.get("note")).trim() || null, form);
        }}
      >
        <Stack gap={14}>
          {text && <Text size="sm">{text}</Text>}
          {fields}
          <TextInput
            data-autofocus
            name="note"
            label="Note"
            description="Why? Shown with your name in the timeline of incidents."
            maxLength={MAX_NOTE}
            autoComplete="off"
          />
          <Group justify="flex-end">
            <Button variant="default" onClick={() => modals.closeAll()}>
              {labels.cancel ?? "Cancel"}
            </Button>
            <Button type="submit" {...(danger ? { color: "red.8" } : {})}>
              {labels.confirm}
            </Button>
          </Group>
        </Stack>
      </form>
    ),
  });
}
