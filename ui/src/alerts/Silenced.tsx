import { Button } from "@mantine/core";
import { IconBellOff } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import type { ActiveSilenceOut, SubjectKind } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { count } from "../lib/text";
import { compactTime } from "../lib/time";
import { alertingQuery } from "./queries";
import { useEndSilences, useSilences } from "./useSilences";

function formatUntil({ until }: ActiveSilenceOut, zone: string): string {
  return until ? `until ${compactTime(Date.parse(until), zone, serverTime.now())}` : "indefinitely";
}

function describeExceptions({ passes }: ActiveSilenceOut): string | null {
  if (passes === null) return null;
  return `${{ info: "All", warning: "Warning and critical", critical: "Critical" }[passes]} alerts are still sent`;
}

/** A "Silenced" badge for a list row. */
export function SilenceMark({ silence }: { silence: ActiveSilenceOut | undefined }) {
  return silence ? <Mark silence={silence} /> : null;
}

function Mark({ silence }: { silence: ActiveSilenceOut }) {
  const tip = [
    `Silenced ${formatUntil(silence, useZone())}`,
    silence.reason,
    describeExceptions(silence),
  ];
  return <SilencedBadge tip={tip.filter(Boolean).join("\n")} partly={silence.passes !== null} />;
}

export function SilencedBadge({ tip, partly }: { tip?: string; partly?: boolean }) {
  return (
    <span className="state tone-warn silenced" data-tip={tip}>
      <IconBellOff size={13} stroke={2} aria-hidden="true" />
      {partly ? "Partly silenced" : "Silenced"}
    </span>
  );
}

/** The silences of a job or monitor, at the top of its page. */
export function SubjectSilences({ kind, id }: { kind: SubjectKind; id: string }) {
  const silences = useSilences(kind, [id]).filter((silence) => silence.subject_ids.includes(id));
  if (silences.length === 0) return null;
  return (
    <div className="grid trouble">
      {silences.map((silence) => (
        <SilenceNote key={silence.name} silence={silence} />
      ))}
    </div>
  );
}

/** A banner with the end and reason of an active silence, and how many subjects it covers. */
export function SilenceNote({
  silence,
  subjectCount = 1,
}: {
  silence: ActiveSilenceOut;
  subjectCount?: number;
}) {
  const zone = useZone();
  const { refusal, tags } = useSession();
  const end = useEndSilences();
  const covered = silence.subject_ids.length;
  return (
    <div className="note warn silence-note" data-testid="silence">
      <IconBellOff size={17} className="tone-warn" aria-hidden="true" />
      <div className="grow wrap">
        <strong>
          Silenced {formatUntil(silence, zone)}
          {covered < subjectCount && ` (${covered} of ${subjectCount})`}
        </strong>
        <div>
          {[silence.reason, describeExceptions(silence)].filter(Boolean).join(" · ")}{" "}
          {!silence.quick && tags === null && (
            <Link className="link" to={`/silences/${encodeURIComponent(silence.name)}`}>
              {silence.name}
            </Link>
          )}
        </div>
      </div>
      {silence.quick && (
        <Guarded reason={refusal("acknowledge")}>
          {(disabled) => (
            <Button
              variant="default"
              disabled={disabled}
              loading={end.isPending}
              onClick={() => end.mutate([silence.name])}
            >
              End now
            </Button>
          )}
        </Guarded>
      )}
    </div>
  );
}

/** A note on the overview with the number of active silences. */
export function SilenceCount() {
  const { tags } = useSession();
  const active = useQuery({ ...alertingQuery(), retry: false }).data?.active_silences;
  if (!active || tags !== null) return null;
  return (
    <span className="state">
      <IconBellOff size={14} className="tone-warn" aria-hidden="true" />
      <Link className="link" to="/silences">
        {count(active, "active silence")}
      </Link>
    </span>
  );
}
