import { ActionIcon, Button, Modal } from "@mantine/core";
import {
  IconCopy,
  IconPencil,
  IconPlayerPause,
  IconPlayerPlay,
  IconPlayerTrackNext,
  IconTool,
  IconTrash,
  IconX,
} from "@tabler/icons-react";
import { useIsMutating } from "@tanstack/react-query";
import { useState } from "react";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import type { Action } from "../lib/permissions";
import { capitalize, count } from "../lib/text";
import { BulkEdit } from "../plan/BulkEdit";
import { Copy } from "../plan/Copy";
import { PlanDialog, type PlanDialogContent } from "../plan/PlanDialog";
import type { BulkKind } from "../plan/reading";
import { openWorkDialog } from "../work/dialog";
import { offerRepair } from "../work/offers";
import { BULK_MUTATION_KEY, type BulkRequest, ListForm, type Row } from "./ListForm";
import type { Selection } from "./selection";

type BarButton = [label: string, Icon: typeof IconX, needs: Action, onClick: () => void];

/** The actions on the selected jobs or monitors. Those that an action leaves alone stay selected. */
export function BulkBar<T extends Row>({
  kind,
  selection,
}: {
  kind: BulkKind;
  selection: Selection<T>;
}) {
  const { refusal } = useSession();
  const [plan, setPlan] = useState<PlanDialogContent>();
  const [request, setRequest] = useState<BulkRequest>();
  const isSending = useIsMutating({ mutationKey: BULK_MUTATION_KEY }) > 0;
  const { items: rows, hidden, isGrowing } = selection;
  const names = rows.map((row) => row.name);
  const subject = count(rows.length, kind);
  const onClose = () => setRequest(undefined);

  const ask = (action: BulkRequest["action"]) => () => {
    const [first] = rows;
    if (action === "run" && first && rows.length === 1) {
      return openWorkDialog({ action, job: first });
    }
    const onDone = (changed: readonly Row[]) => {
      selection.remove(changed);
      if (kind === "job" && action === "resume" && !refusal("retry")) void offerRepair(changed);
    };
    setRequest({ kind, action, rows, hidden, onDone, onClose });
  };
  const change = () =>
    setPlan({ title: `Change ${subject}`, content: <BulkEdit kind={kind} names={names} /> });
  const copy = () =>
    setPlan({ title: `Copy ${subject}`, content: <Copy kind={kind} names={names} /> });
  const forJobs: BarButton[] = [
    ["Repair…", IconTool, "retry", () => openWorkDialog({ action: "repair", jobs: rows })],
    ["Run…", IconPlayerTrackNext, "trigger", ask("run")],
  ];
  const buttons: BarButton[] = [
    ["Change…", IconPencil, "define", change],
    ["Copy to…", IconCopy, "read", copy],
    ...(kind === "job" ? forJobs : []),
    ["Pause", IconPlayerPause, "pause", ask("pause")],
    ["Resume", IconPlayerPlay, "resume", ask("resume")],
    ["Delete", IconTrash, "define", ask("delete")],
  ];
  return (
    <>
      {rows.length > 0 && (
        <section className="bulk" aria-label="Bulk actions">
          <strong className="num" role="status">
            {isGrowing ? "Selecting…" : subject}
            {hidden.size > 0 && `, ${hidden.size.toLocaleString("en")} hidden by the filter`}
          </strong>
          {!selection.all && (
            // A phone does not show the list's header, which has the checkbox for this.
            <Button color="dark.4" hiddenFrom="sm" onClick={selection.selectAll}>
              Select all
            </Button>
          )}
          {buttons.map(([label, Icon, needs, onClick]) => (
            <Guarded key={label} reason={refusal(needs)}>
              {(disabled) => (
                <Button
                  color={Icon === IconTrash ? "red.8" : "dark.4"}
                  leftSection={<Icon size={14} aria-hidden="true" />}
                  disabled={disabled || isGrowing}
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
            onClick={selection.clear}
            aria-label="Clear selection"
          >
            <IconX size={16} aria-hidden="true" />
          </ActionIcon>
        </section>
      )}
      <PlanDialog dialog={plan} onClose={() => setPlan(undefined)} />
      <Modal
        opened={request !== undefined}
        title={request && `${capitalize(request.action)} the selected ${kind}s?`}
        onClose={() => isSending || onClose()}
      >
        {request && <ListForm {...request} />}
      </Modal>
    </>
  );
}
