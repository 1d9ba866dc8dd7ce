import type { SubjectOut } from "../api/schema";
import { useTicking } from "../components/Time";
import { serverTime } from "../lib/clock";
import { formatPhrase } from "../lib/phrase";
import { useZone } from "../lib/prefs";

/** Why no message has named a subject, and when one will. Empty if one has, or nothing is due. */
export function useAlertText(subject: SubjectOut | undefined): string {
  const zone = useZone();
  const alert = subject?.alert;
  const isOpen = alert && alert.status !== "sent" && alert.status !== "none";
  return useTicking(() => (isOpen ? formatPhrase(alert.phrase, zone, serverTime.now()) : ""));
}
