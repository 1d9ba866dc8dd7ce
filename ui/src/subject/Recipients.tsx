import { IconBellOff } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { api, unwrap } from "../api/client";
import type { RecipientsOut } from "../api/schema";
import { useSession } from "../api/session";

/** No event announces a change of a rule, silence or channel. */
const POLL_INTERVAL_MS = 5_000;

/** Who would be alerted if a job or monitor failed now. The server decides; this only shows it. */
export function Recipients({
  kind,
  subject: { id: ref, version },
}: {
  kind: "job" | "monitor";
  subject: { id: string; version: number };
}) {
  const { tags } = useSession();
  const { data, error } = useQuery({
    queryKey: ["channels", "recipients", ref, version],
    queryFn: ({ signal }) =>
      unwrap(api.GET(`/api/v1/${kind}s/{ref}/recipients`, { params: { path: { ref } }, signal })),
    refetchInterval: POLL_INTERVAL_MS,
  });
  if (!data) return error && <span className="dim">Could not find out who is alerted</span>;
  const conditions = describeConditions(data);
  return (
    <span data-testid="recipients">
      {data.channels.length > 0 ? (
        <>
          <span className="dim">Alerts go to</span> {data.channels.join(", ")}
        </>
      ) : (
        <span className="state tone-warn" style={{ verticalAlign: "top" }}>
          <IconBellOff size={14} aria-hidden="true" />
          Nobody is alerted
        </span>
      )}
      {conditions && <span className="dim"> ({conditions})</span>}{" "}
      {data.missing_channels.length > 0 && (
        <span className="tone-warn">No such channel: {data.missing_channels.join(", ")} </span>
      )}
      {data.channels.length === 0 && !data.muted && tags === null && (
        <Link className="link" to="/channels/new">
          Add a channel
        </Link>
      )}
    </span>
  );
}

function describeConditions(recipients: RecipientsOut): string {
  const {
    channels,
    muted,
    silenced,
    on_labels: on,
    failures,
    escalate_after,
    escalate_to,
  } = recipients;
  const sends = channels.length > 0;
  const conditions = [
    !sends && (muted ? "set to notify no channel" : "no channel is enabled"),
    sends && silenced && "silenced now",
    sends && on.length > 0 && `only for: ${on.join(", ")}`,
    sends && failures > 1 && `after ${failures} failures in a row`,
    escalate_after && `after ${escalate_after}, escalated to ${escalate_to.join(", ")}`,
  ];
  return conditions.filter(Boolean).join("; ");
}
