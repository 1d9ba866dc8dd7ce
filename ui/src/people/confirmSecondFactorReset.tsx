import { Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { api, unwrap } from "../api/client";
import type { PersonOut } from "../api/schema";
import { showFailure } from "../components/Toasts";

export function confirmSecondFactorReset(person: PersonOut, onReset: () => void) {
  const params = { path: { ref: person.id } };
  modals.openConfirmModal({
    title: `Reset the second factor of ${person.name}?`,
    children: (
      <Text size="sm">
        Their sessions end, and their password alone then signs them in. Make sure that the request
        comes from them.
      </Text>
    ),
    labels: { confirm: "Reset second factor", cancel: "Cancel" },
    confirmProps: { color: "red.8" },
    onConfirm: () =>
      void unwrap(api.POST("/api/v1/people/{ref}/reset-second-factor", { params })).then(
        () => onReset(),
        (error) => showFailure("Action failed", error),
      ),
  });
}
