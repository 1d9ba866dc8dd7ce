import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { IconClockPause, IconPlayerPause, IconPlayerPlay, IconTrash } from "@tabler/icons-react";
import { useQueryClient } from "@tanstack/react-query";
import type { MonitorOut } from "../api/schema";
import { useSession } from "../api/session";
import { applyToEach, describeSelection } from "../components/applyToEach";
import { askForNote } from "../components/askForNote";
import { askForPauseEnd } from "../components/askForPauseEnd";
import { type BulkAction, BulkBar } from "../components/BulkBar";
import type { Selection } from "../components/selection";
import { showActionToast } from "../components/showActionToast";
import { useZone } from "../lib/prefs";
import { MONITORS, monitorMutations } from "./queries";

const LABELS = {
  pause: { noun: "monitor", progress: "Pausing", past: "paused" },
  resume: { noun: "monitor", progress: "Resuming", past: "resumed" },
  remove: { noun: "monitor", progress: "Deleting", past: "deleted" },
};

/** The actions on all selected monitors. Those for which an action fails stay selected. */
export function MonitorBulkBar({ selection }: { selection: Selection<MonitorOut> }) {
  const client = useQueryClient();
  const zone = useZone();
  const { refusal } = useSession();

  /** A pause ends at each monitor's `paused_until`, so that a note or an undo keeps that end. */
  async function run(action: keyof typeof LABELS, monitors: readonly MonitorOut[], note?: string) {
    const done = await applyToEach(monitors, LABELS[action], ({ id, paused_until }) =>
      action === "pause"
        ? monitorMutations.pause(id, paused_until ?? undefined, note)
        : monitorMutations[action](id),
    );
    await client.invalidateQueries({ queryKey: [MONITORS] });
    return done;
  }

  async function runAndConfirm(action: keyof typeof LABELS, monitors: readonly MonitorOut[]) {
    const done = await run(action, monitors);
    if (done.length === 0) return;
    selection.remove(done);
    const subject = describeSelection(done, "monitor");
    const undo = action === "pause" ? "resume" : "pause";
    const addNote = () =>
      askForNote({
        title: `Note on the pause of ${subject}`,
        labels: { confirm: "Save" },
        onConfirm: (note) => note && void run("pause", done, note),
      });
    showActionToast(`${subject} ${LABELS[action].past}`, {
      "Add note": action === "pause" && addNote,
      Undo: action !== "remove" && refusal(undo) === null && (() => void run(undo, done)),
    });
  }

  const selected = selection.items;
  const paused = selected.filter((monitor) => monitor.status === "paused");
  const active = selected.filter((monitor) => monitor.status !== "paused");
  const pauseRefusal =
    refusal("pause") ?? (active.length > 0 ? null : "All selected monitors are paused.");
  const pauseUntil = (paused_until: string) =>
    void runAndConfirm(
      "pause",
      active.map((monitor) => ({ ...monitor, paused_until })),
    );
  const askToRemove = () =>
    modals.openConfirmModal({
      title: `Delete ${describeSelection(selected, "monitor")}?`,
      children: (
        <Text size="sm">
          History is deleted too, and the ping URLs will return 404. This cannot be undone.
        </Text>
      ),
      labels: { confirm: "Delete", cancel: "Cancel" },
      confirmProps: { color: "red.8" },
      onConfirm: () => void runAndConfirm("remove", selected),
    });
  const actions: BulkAction[] = [
    {
      label: "Pause",
      Icon: IconPlayerPause,
      refusal: pauseRefusal,
      onClick: () => void runAndConfirm("pause", active),
    },
    {
      label: "Pause until…",
      Icon: IconClockPause,
      refusal: pauseRefusal,
      onClick: () => askForPauseEnd(zone, pauseUntil),
    },
    {
      label: "Resume",
      Icon: IconPlayerPlay,
      refusal: refusal("resume") ?? (paused.length > 0 ? null : "No selected monitor is paused."),
      onClick: () => void runAndConfirm("resume", paused),
    },
    {
      label: "Delete",
      Icon: IconTrash,
      refusal: refusal("define"),
      danger: true,
      onClick: askToRemove,
    },
  ];
  return <BulkBar kind="monitor" selected={selected} actions={actions} onClear={selection.clear} />;
}
