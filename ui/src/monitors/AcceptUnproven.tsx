import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { showFailure } from "../components/Toasts";
import { count } from "../lib/text";
import { MONITORS, type Waiver } from "./queries";

const TEXTS = {
  accept_unproven: { label: "Accept unproven runs", done: "Only starts are checked for" },
  accept_status_1: { label: "Status 1 is normal here", done: "Status 1 counts as skipped for" },
};

/** The button that accepts a warning. `accept` resolves to the number of edited monitors. */
export function AcceptUnproven({
  setting,
  accept,
}: {
  setting: Waiver;
  accept: () => Promise<number>;
}) {
  const { label, done } = TEXTS[setting];
  const client = useQueryClient();
  const { refusal } = useSession();
  const mutation = useMutation({
    mutationFn: accept,
    onSuccess: (accepted) =>
      notifications.show({ message: `${done} ${count(accepted, "monitor")}` }),
    onError: (error) => showFailure("Action failed", error),
    onSettled: () =>
      Promise.all(
        [MONITORS, "incidents"].map((key) => client.invalidateQueries({ queryKey: [key] })),
      ),
  });
  return (
    <Guarded reason={refusal("define")}>
      {(disabled) => (
        <Button
          variant="default"
          disabled={disabled}
          loading={mutation.isPending}
          onClick={() => mutation.mutate()}
        >
          {label}
        </Button>
      )}
    </Guarded>
  );
}
