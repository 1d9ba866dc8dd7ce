import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { messageOf } from "../api/problem";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { count } from "../lib/text";
import { MONITORS } from "./queries";

/** The button that accepts unproven runs. `accept` resolves to the number of edited monitors. */
export function AcceptUnproven({ accept }: { accept: () => Promise<number> }) {
  const client = useQueryClient();
  const { refusal } = useSession();
  const mutation = useMutation({
    mutationFn: accept,
    onSuccess: (accepted) =>
      notifications.show({ message: `Only starts are checked for ${count(accepted, "monitor")}` }),
    onError: (error) =>
      notifications.show({ color: "red", title: "Action failed", message: messageOf(error) }),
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
          Accept unproven runs
        </Button>
      )}
    </Guarded>
  );
}
