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
import { explainNoNotification, failingDeliveries, firstToEachChannel } from "./notified";
import { useAlertText } from "./useAlertText";

/** When each channel was told and whether it fails now, or why none was told. */
export function NotifiedPanel({ incident }: { incident: IncidentOut }) {
  const deliveries = useQuery(incidentDeliveriesQuery(String(incident.number)));
  const alert = useAlertText(incident.subject_count === 1 ? incident.subjects[0] : undefined);
  const [all, setAll] = useState(false);
  const items = deliveries.data?.items ?? [];
  const brief = [...failingDeliveries(items), ...firstToEachChannel(items)];
  const untold = incident.channels.filter((name) => !items.some(({ channel }) => channel === name));
  return (
    <Panel title="Notifications" flush>
      {deliveries.error && !deliveries.data ? (
        <ErrorNote error={deliveries.error} retry={() => void deliveries.refetch()} />
      ) : !deliveries.data ? (
        <SkeletonLines count={2} />
      ) : (
        <>
          {items.every((delivery) => delivery.error !== null && !delivery.partial) && (
            <p className="panel-note wrap">
              <strong>Nobody was notified.</strong>{" "}
              {explainNoNotification(incident, items.length > 0, alert)}
            </p>
          )}
          {items.length > 0 && (
            <ul className="rows event-rows">
              {(all ? items : brief).map((delivery) => (
                <DeliveryRow key={delivery.id} delivery={delivery} />
              ))}
            </ul>
          )}
          {items.length > 0 && untold.length > 0 && (
            <p className="panel-note wrap">
              Not notified: {untold.join(", ")}
              {alert && `. ${alert}`}
            </p>
          )}
          {!all && items.length > brief.length && (
            <Button variant="subtle" color="gray" fullWidth onClick={() => setAll(true)}>
              Show all {items.length} notifications
            </Button>
          )}
        </>
      )}
    </Panel>
  );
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
        {delivery.error && (
          <div className="tone-bad wrap">
            {delivery.partial ? "Partly delivered" : "Not delivered"}: {delivery.error}
          </div>
        )}
      </div>
      <span className="end">
        <ClockTime at={delivery.at} />
      </span>
    </li>
  );
}
