import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { ApiError } from "../api/problem";
import type { OnRepeat } from "../api/queries";
import { formatWarning } from "../lib/text";

/**
 * Sends a request that starts runs, and asks first if the server finds that it may repeat work.
 * Resolves to `null` if the user declines.
 */
export async function confirmRepeat<Result>(
  send: (onRepeat: OnRepeat) => Promise<Result>,
): Promise<Result | null> {
  try {
    return await send({ refuse_repeat: true });
  } catch (error) {
    if (!(error instanceof ApiError && error.code === "repeats_work")) throw error;
    return (await ask(error.message)) ? send({ repeat: true }) : null;
  }
}

function ask(risk: string): Promise<boolean> {
  return new Promise((resolve) => {
    modals.openConfirmModal({
      title: "The work may be done twice",
      children: <Text size="sm">{formatWarning(risk)}.</Text>,
      labels: { confirm: "Run anyway", cancel: "Cancel" },
      onConfirm: () => resolve(true),
      onClose: () => resolve(false),
    });
  });
}
