import type { DeliveryOut, IncidentOut } from "../api/schema";

/** Of deliveries that are listed newest first, the newest to each channel. */
function lastOfEachChannel(items: readonly DeliveryOut[]): DeliveryOut[] {
  return items.filter(
    (delivery) => delivery === items.find(({ channel }) => channel === delivery.channel),
  );
}

/**
 * When each channel first heard of a problem that began at `since`. A channel that has had no
 * message since then has its last one.
 */
export function firstToEachChannel(items: readonly DeliveryOut[], since?: string): DeliveryOut[] {
  const sent = items.filter(({ error }) => error === null);
  const later = sent.filter(({ at }) => !since || Date.parse(at) >= Date.parse(since));
  return lastOfEachChannel(sent).map(
    (last) => later.findLast(({ channel }) => channel === last.channel) ?? last,
  );
}

/** The channels whose last delivery failed. */
export function failingDeliveries(items: readonly DeliveryOut[]): DeliveryOut[] {
  return lastOfEachChannel(items).filter(({ error }) => error !== null);
}

/** `alert` is what the server says of the subject in question, if that is known. */
export function explainNoNotification(
  incident: IncidentOut,
  attempted: boolean,
  alert: string,
): string {
  const open = incident.closed_at === null;
  if (attempted) return "Every delivery failed.";
  if (incident.muted) return "The alert rule or monitor is set to notify no channel.";
  if (incident.suppressed) {
    return open
      ? "Alerts are silenced. Anything still down when the silence ends raises an alert."
      : "Alerts were silenced.";
  }
  if (incident.channels.length === 0) return `No channel ${open ? "is" : "was"} enabled.`;
  return alert || (open ? "" : "The incident closed before a notification was sent.");
}
