import { Notifications, notifications } from "@mantine/notifications";
import { useEffect } from "react";
import { requestContext } from "../api/client";
import { messageOf } from "../api/problem";
import { formatWarning } from "../lib/text";

/** Distance between the toasts and the edge of the window. */
const MARGIN = 16;
const MAX_WARNINGS_SHOWN = 3;

/** The server's warnings that the user has not closed yet. */
const warnings = new Set<string>();

/** Warnings share one toast, because a bulk action can get one for each job. */
function showWarning(text: string): void {
  const send = warnings.size > 0 ? notifications.update : notifications.show;
  warnings.add(text);
  const more = warnings.size - MAX_WARNINGS_SHOWN;
  send({
    id: "warnings",
    color: "yellow",
    title: "Warning",
    autoClose: false,
    onClose: () => warnings.clear(),
    message: (
      <>
        {[...warnings].slice(0, MAX_WARNINGS_SHOWN).map((warning) => (
          <div key={warning} className="wrap">
            {formatWarning(warning)}
          </div>
        ))}
        {more > 0 && `and ${more} more`}
      </>
    ),
  });
}

/** Says that a request has failed, and why. */
export function showFailure(title: string, error: unknown): void {
  notifications.show({ color: "red", autoClose: 12_000, title, message: messageOf(error) });
}

export function closeWarnings(): void {
  notifications.hide("warnings");
}

/** Shows toasts at the bottom right, or at the top while they would cover the keyboard focus. */
export function Toasts() {
  useEffect(() => {
    requestContext.onWarning = showWarning;
  }, []);
  useEffect(() => {
    const stack = document.querySelector<HTMLElement>(".toasts[data-position=bottom-right]");
    if (!stack) return;
    const place = () => {
      // A toast that has the focus stays where it is.
      if (stack.contains(document.activeElement)) return;
      stack.toggleAttribute("data-raised", coversFocus(stack));
    };
    const resized = new ResizeObserver(place);
    resized.observe(stack);
    resized.observe(document.body);
    document.addEventListener("focusin", place);
    document.addEventListener("scroll", place, true);
    return () => {
      resized.disconnect();
      document.removeEventListener("focusin", place);
      document.removeEventListener("scroll", place, true);
    };
  }, []);
  return (
    <Notifications className="toasts" position="bottom-right" limit={4} withinPortal={false} />
  );
}

/** Whether the toasts cover the keyboard focus more at the bottom of the window than at the top. */
function coversFocus(stack: HTMLElement): boolean {
  const focused = document.querySelector(":focus-visible");
  if (!focused || stack.offsetHeight === 0) return false;
  const { top, bottom, right } = focused.getBoundingClientRect();
  const reach = stack.offsetHeight + MARGIN;
  return right > stack.offsetLeft && bottom > innerHeight - reach && top > innerHeight - bottom;
}
