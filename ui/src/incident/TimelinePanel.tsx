import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { notificationTypeLabel } from "../alerts/format";
import { incidentTimelineQuery } from "../alerts/queries";
import { useIncident } from "../alerts/useIncident";
import type { IncidentEventOut, IncidentOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Panel, SkeletonLines } from "../components/Panel";
import { ClockTime } from "../components/Time";
import { count } from "../lib/text";

/** The number of recent events shown initially. Events with a note are always shown. */
const NEWEST = 20;

/** What happened to an incident and to its jobs and monitors, oldest first. */
export function TimelinePanel({ incident }: { incident: IncidentOut }) {
  const timeline = useQuery(incidentTimelineQuery(String(incident.number)));
  const { refusal } = useSession();
  const { askToAcknowledge } = useIncident(incident);
  const [all, setAll] = useState(false);
  // A job that waits did not go down, and the page lists it already.
  const waiting = new Set(
    incident.subjects.filter((subject) => subject.waits_for_parent).map(({ name }) => name),
  );
  const items = (timeline.data?.items ?? []).filter(
    ({ kind, names }) => kind !== "down" || !names.every((name) => waiting.has(name)),
  );
  const shown = [...items.entries()].filter(
    ([index, event]) => all || event.note !== null || index >= items.length - NEWEST,
  );
  const hidden = items.length - shown.length;
  return (
    <Panel title="Timeline" flush>
      {timeline.error && !timeline.data ? (
        <ErrorNote error={timeline.error} retry={() => void timeline.refetch()} />
      ) : !timeline.data ? (
        <SkeletonLines count={3} />
      ) : (
        <>
          {timeline.data.truncated && <p className="panel-note">The oldest events are left out.</p>}
          {hidden > 0 && (
            <Button variant="subtle" color="gray" fullWidth onClick={() => setAll(true)}>
              Show {count(hidden, "earlier event")}
            </Button>
          )}
          <ol className="rows event-rows" data-testid="timeline">
            {shown.map(([index, event]) => (
              <EventRow key={index} event={event} />
            ))}
          </ol>
          {incident.closed_at === null && refusal("acknowledge") === null && (
            <Button variant="subtle" color="gray" fullWidth onClick={askToAcknowledge}>
              Add a note
            </Button>
          )}
        </>
      )}
    </Panel>
  );
}

function detailOf({ kind, detail, label }: IncidentEventOut): string | null {
  return detail && kind === "notified"
    ? notificationTypeLabel(detail).toLowerCase()
    : (label ?? detail);
}

function EventRow({ event }: { event: IncidentEventOut }) {
  const aside = [detailOf(event), event.by && `by ${event.by}`].filter(Boolean).join(" · ");
  return (
    <li>
      <div className="grow wrap">
        <span className={event.kind === "notification_failed" ? "tone-bad" : undefined}>
          {event.summary}
        </span>
        {event.until && (
          <>
            {" until "}
            <ClockTime at={event.until} />
          </>
        )}
        {aside && <span className="dim"> · {aside}</span>}
        {event.note && <blockquote className="event-note">{event.note}</blockquote>}
      </div>
      <span className="end">
        <ClockTime at={event.at} />
      </span>
    </li>
  );
}
