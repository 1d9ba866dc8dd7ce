import { IconBellOff } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import type { AlertingOut, IncidentOut } from "../api/schema";
import { useSession } from "../api/session";
import { withoutAdvice } from "../lib/advice";
import { ALL_TAGS } from "../lib/permissions";
import { count } from "../lib/text";
import { alertingQuery } from "./queries";

const MAX_CHANNELS = 3;
export const NO_CHANNEL = "Nobody will be notified when something fails.";

/** Warns when alerts cannot be delivered, in the namespace or for one incident. */
export function DeliveryWarning({ incident }: { incident?: IncidentOut }) {
  const status = useQuery({ ...alertingQuery(), retry: false }).data;
  const { refusal } = useSession();
  const title = status && warningTitle(status, incident);
  if (!status || !title) return null;
  return (
    <div className="note warn" data-testid="delivery-warning">
      <IconBellOff size={17} className="tone-warn" aria-hidden="true" />
      <div>
        <strong>{title}</strong> {status.enabled_channels === 0 && "No channel is enabled. "}
        {!refusal(status.enabled_channels === 0 ? "define" : "read", ALL_TAGS) && (
          <Link className="link" to={status.enabled_channels === 0 ? "/channels/new" : "/channels"}>
            {status.enabled_channels === 0 ? "Add a channel" : "Check the channels"}
          </Link>
        )}
        {status.failing_channels.slice(0, MAX_CHANNELS).map(({ name, error }) => (
          <div key={name} className="wrap">
            {name}: {withoutAdvice(error)}
          </div>
        ))}
      </div>
    </div>
  );
}

function warningTitle(status: AlertingOut, incident?: IncidentOut): string | null {
  if (incident) return incident.undeliverable ? "This incident has no working channel." : null;
  if (status.enabled_channels === 0) return NO_CHANNEL;
  if (status.undeliverable_count > 0) {
    return `No working channel for ${count(status.undeliverable_count, "open incident")}.`;
  }
  const failing = status.failing_channels.length;
  return failing > 0 ? `The last delivery failed on ${count(failing, "channel")}.` : null;
}
