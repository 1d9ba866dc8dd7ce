import { ActionIcon, Button } from "@mantine/core";
import { IconCopy, IconPencil, IconX } from "@tabler/icons-react";
import { useState } from "react";
import { useSession } from "../api/session";
import { count } from "../lib/text";
import { BulkEdit } from "../plan/BulkEdit";
import { Copy } from "../plan/Copy";
import { PlanDialog, type PlanDialogContent } from "../plan/PlanDialog";
import type { BulkKind } from "../plan/reading";
import { Guarded } from "./Guarded";

export interface BulkAction {
  label: string;
  Icon: typeof IconX;
  /** Why the action is unavailable, or `null`. */
  refusal: string | null;
  danger?: boolean;
  onClick: () => void;
}

/** The actions on the selected jobs or monitors: Change and Copy, followed by `actions`. */
export function BulkBar({
  kind,
  selected,
  actions,
  onClear,
}: {
  kind: BulkKind;
  selected: readonly { name: string }[];
  actions: readonly BulkAction[];
  onClear: () => void;
}) {
  const { refusal } = useSession();
  const [dialog, setDialog] = useState<PlanDialogContent>();
  const names = selected.map((item) => item.name);
  const subject = count(names.length, kind);
  const buttons: BulkAction[] = [
    {
      label: "Change…",
      Icon: IconPencil,
      refusal: refusal("define"),
      onClick: () =>
        setDialog({ title: `Change ${subject}`, content: <BulkEdit kind={kind} names={names} /> }),
    },
    {
      label: "Copy to…",
      Icon: IconCopy,
      refusal: null,
      onClick: () =>
        setDialog({ title: `Copy ${subject}`, content: <Copy kind={kind} names={names} /> }),
    },
    ...actions,
  ];
  return (
    <>
      {names.length > 0 && (
        <section className="bulk" aria-label="Bulk actions">
          <strong className="num" role="status">
            {subject}
          </strong>
          {buttons.map(({ label, Icon, refusal: reason, danger, onClick }) => (
            <Guarded key={label} reason={reason}>
              {(disabled) => (
                <Button
                  color={danger ? "red.8" : "dark.4"}
                  leftSection={<Icon size={14} aria-hidden="true" />}
                  disabled={disabled}
                  onClick={onClick}
                >
                  {label}
                </Button>
              )}
            </Guarded>
          ))}
          <ActionIcon
            variant="transparent"
            c="white"
            onClick={onClear}
            aria-label="Clear selection"
          >
            <IconX size={16} aria-hidden="true" />
          </ActionIcon>
        </section>
      )}
      <PlanDialog dialog={dialog} onClose={() => setDialog(undefined)} />
    </>
  );
}
