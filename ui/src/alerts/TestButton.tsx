import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconSend } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { messageOf } from "../api/problem";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { splitRefusal } from "../lib/advice";
import { ALL_TAGS } from "../lib/permissions";
import { testChannel } from "./queries";

function showResult(name: string, error: string | null, unselected?: string | null): void {
  const title = error === null ? `Test sent to ${name}` : `Test to ${name} failed`;
  if (error === null && !unselected) {
    notifications.show({ color: "green", title, message: "Check that it arrived." });
    return;
  }
  // A toast is too small for the advice.
  const refusal = splitRefusal(error);
  const cause = refusal ? `${refusal.sentence} The channel's page says how to allow it.` : error;
  notifications.show({
    color: error === null ? "yellow" : "red",
    autoClose: 20_000,
    title,
    message: cause ?? `But the channel receives no alerts: ${unselected}.`,
  });
}

/** Sends a test notification with a channel's saved settings, and shows the result as a toast. */
export function useSendTest() {
  const client = useQueryClient();
  return useMutation({
    mutationFn: (name: string) => testChannel(name),
    onSuccess: ({ error, unselected }, name) => showResult(name, error, unselected),
    onError: (error, name) => showResult(name, messageOf(error)),
    onSettled: () => client.invalidateQueries({ queryKey: ["channels"] }),
  });
}

/** `save` stores unsaved changes first, and resolves to whether that succeeded. */
export function TestButton({ name, save }: { name: string; save?: () => Promise<boolean> }) {
  const { refusal } = useSession();
  const test = useSendTest();
  const label = save ? "Save and send test" : "Send test";
  return (
    <Guarded reason={refusal("define", ALL_TAGS)}>
      {(disabled) => (
        <Button
          variant="default"
          leftSection={<IconSend size={15} aria-hidden="true" />}
          disabled={disabled}
          loading={test.isPending}
          aria-label={`${label} to ${name}`}
          onClick={async () => (!save || (await save())) && test.mutate(name)}
        >
          {label}
        </Button>
      )}
    </Guarded>
  );
}
