import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";

/**
 * Asks before a shortcut runs, pauses or resumes something, because the key may have been meant
 * for a text field. The confirming button does not get the focus, so further typing cannot press it.
 */
export function confirmShortcut(verb: string, name: string, effect: string, onConfirm: () => void) {
  modals.openConfirmModal({
    title: `${verb} ${name}?`,
    children: <Text size="sm">{effect}</Text>,
    labels: { confirm: verb, cancel: "Cancel" },
    onConfirm,
  });
}
