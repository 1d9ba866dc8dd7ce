import { Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import type { ReactNode } from "react";
import { randomUuid } from "../lib/uuid";

/**
 * Confirms an action in a toast. `buttons` maps labels to follow-up actions, such as an undo; those
 * that are false are omitted. A click on a button or on `link` closes the toast.
 */
export function showActionToast(
  text: string,
  buttons: Record<string, (() => void) | false | undefined>,
  link?: (close: () => void) => ReactNode,
): void {
  const id = randomUuid();
  const close = () => void notifications.hide(id);
  notifications.show({
    id,
    autoClose: 8_000,
    message: (
      <Text size="sm" component="div" className="action-toast">
        <span className="wrap">{text}</span>
        {Object.entries(buttons).map(
          ([label, onClick]) =>
            onClick && (
              <button
                key={label}
                type="button"
                className="sort"
                style={{ fontWeight: 600, textDecoration: "underline" }}
                onClick={() => {
                  close();
                  onClick();
                }}
              >
                {label}
              </button>
            ),
        )}
        {link?.(close)}
      </Text>
    ),
  });
}
