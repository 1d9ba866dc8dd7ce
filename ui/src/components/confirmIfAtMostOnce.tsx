import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { AT_MOST_ONCE_WARNING } from "../lib/labels";

/** Asks for confirmation if the job's delivery is at most once, and otherwise proceeds at once. */
export function confirmIfAtMostOnce(
  title: string,
  confirm: string,
  delivery: string,
  proceed: () => void,
) {
  if (delivery !== "at_most_once") {
    proceed();
    return;
  }
  modals.openConfirmModal({
    title,
    children: <Text size="sm">{AT_MOST_ONCE_WARNING}</Text>,
    labels: { confirm, cancel: "Cancel" },
    onConfirm: proceed,
  });
}
