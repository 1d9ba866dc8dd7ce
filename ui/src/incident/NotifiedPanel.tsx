import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import { DeliveryStatusIcon } from "../alerts/Deliveries";
import { notificationTypeLabel } from "../alerts/format";
import { incidentDeliveriesQuery } from "../alerts/queries";
import type { DeliveryOut, IncidentOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { Panel, SkeletonLines } from "../components/Panel";
import { ClockTime } from "../components/Time";

/** The last delivery to each channel, or why there was none. */
export function NotifiedPanel({ incident }: { incident: IncidentOut }) {
  const deliveries = useQuery(incidentDeliveriesQuery(String(incident.number)));
  const [all, setAll] = useState(false);
  const items = deliveries.data?.items ?? [];
  const last = items.filter(
    (delivery) => delivery === items.find(({ channel }) => channel === delivery.channel),
  );
  return (
    <Panel title="Notifications" flush>
      {deliveries.error && !deliveries.data ? (
        <ErrorNote error={deliveries.error} retry={() => void deliveries.refetch()} />
      ) : !deliveries.data ? (
        <SkeletonLines count={2} />
      ) : (
        <>
          {items.every((delivery) => delivery.error !== null) && (
            <p className="panel-note wrap">
              <strong>Nobody was notified.</strong>{" "}
              {explainNoNotification(incident, items.length > 0)}
            </p>
          )}
          {items.length > 0 && (
            <ul className="rows event-rows">
              {(all ? items : last).map((delivery) => (
                <DeliveryRow key={delivery.id} delivery={delivery} />
              ))}
            </ul>
          )}
          {!all && items.length > last.length && (
            <Button variant="subtle" color="gray" fullWidth onClick={() => setAll(true)}>
              Show all {items.length} notifications
            </Button>
          )}
        </>
      )}
    </Panel>
  );
}

function explainNoNotification(incident: IncidentOut, attempted: boolean): string {
  const open = incident.closed_at === null;
  if (attempted) return "Every delivery failed.";
  if (incident.muted) return "The alert rule or monitor is set to notify no channel.";
  if (incident.suppressed) {
    return open
      ? "Alerts are silenced. Anything still down when the silence ends raises an alert."
      : "Alerts were silenced.";
  }
  if (incident.channels.length === 0) return `No channel ${open ? "is" : "was"} enabled.`;
  return open
    ? `The notification to ${incident.channels.join(", ")} is waiting to be sent.`
    : "The incident closed before a notification was sent.";
}

function DeliveryRow({ delivery }: { delivery: DeliveryOut }) {
  return (
    <li>
      <DeliveryStatusIcon error={delivery.error} />
      <div className="grow">
        <Link className="name" to={`/channels/${encodeURIComponent(delivery.channel)}`}>
          {delivery.channel}
        </Link>{" "}
        <span className="dim">· {notificationTypeLabel(delivery.telling)}</span>
        {delivery.error && <div className="tone-bad wrap">Not delivered: {delivery.error}</div>}
      </div>
      <span className="end">
        <ClockTime at={delivery.at} />
      </span>
    </li>
  );
}
