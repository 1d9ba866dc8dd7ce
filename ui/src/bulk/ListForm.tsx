import { Button, Checkbox, Group, Text, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { keepPreviousData, useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { MAX_NOTE } from "../components/askForNote";
import { InstantInput } from "../components/DateInput";
import { ErrorNote } from "../components/ErrorNote";
import { Loading } from "../components/Loading";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { capitalize, count, describeSelection } from "../lib/text";
import { formatDuration } from "../lib/time";
import type { BulkKind } from "../plan/reading";
import { needsChoice } from "../work/offers";
import { READ_ONCE } from "../work/requests";
import { canHold, type Times, TimesChoice } from "../work/TimesChoice";
import { changeList, type ListAction, type Outcome, triggerEach } from "./requests";
import "./bulk.css";

export interface Row {
  id: string;
  name: string;
  status: string;
  delivery?: string;
}

type NamedRow = Row & Pick<Outcome, "pause">;

export interface BulkRequest {
  kind: BulkKind;
  action: ListAction | "run";
  rows: readonly Row[];
  /** The ids of the rows that the list's filter hides. */
  hidden: ReadonlySet<string>;
  onDone: (changed: readonly Row[]) => void;
  onClose: () => void;
}

export const BULK_MUTATION_KEY = ["bulk"];

const PAST = { pause: "paused", resume: "resumed", delete: "deleted", run: "triggered" };
const EFFECTS: Record<BulkKind, Partial<Record<BulkRequest["action"], string>>> = {
  job: {
    pause: "Waiting runs are cancelled, and failing jobs leave their incidents.",
    delete:
      "Scheduled runs stop and the names can be reused. History is kept until it expires. This cannot be undone.",
    run: "Each job gets an extra run. To make up for runs that failed, choose Repair instead.",
  },
  monitor: {
    pause: "No reports are expected, and those that are down leave their incidents.",
    delete: "History is deleted too, and the ping URLs will return 404. This cannot be undone.",
  },
};

/** Names what an action will touch and what it leaves alone, and then does it. */
export function ListForm({ kind, action, rows, hidden, onDone, onClose }: BulkRequest) {
  const client = useQueryClient();
  const zone = useZone();
  const [force, setForce] = useState(false);
  const [until, setUntil] = useState("");
  const [note, setNote] = useState("");
  const [chosen, setTimes] = useState<Times>("owed");
  const byId = new Map(rows.map((row) => [row.id, row]));
  const isPast = until !== "" && Date.parse(until) <= serverTime.now();
  // A pause with an end also concerns those whose pause would end sooner.
  const end = until && !isPast ? { until } : {};
  const preview = useQuery({
    ...READ_ONCE,
    queryKey: ["bulk", kind, action, force, end],
    queryFn: async () => {
      const ended = rows.filter((row) => hasEnded(row, action));
      const ids = rows.filter((row) => !hasEnded(row, action)).map((row) => row.id);
      const outcomes: Outcome[] =
        action === "run"
          ? ids.map((ref) => ({ ref, reason: null }))
          : await changeList(kind, action, ids, { force, ...end }, true);
      return [...outcomes, ...ended.map(({ id, status }) => ({ ref: id, reason: status }))];
    },
    placeholderData: keepPreviousData,
  });
  const expected: Outcome[] = preview.data ?? [];
  const rowsOf = (outcomes: readonly Outcome[]) =>
    outcomes.flatMap(({ ref, reason, name, pause }) => {
      const row = byId.get(ref);
      return reason === null && row ? { ...row, name: name ?? row.name, pause } : [];
    });
  const touched = rowsOf(expected);
  const asks = needsChoice(expected);
  // The end may have been moved since the choice.
  const times = chosen === "run" && !canHold(until) ? "owed" : chosen;

  const send = useMutation({
    mutationKey: BULK_MUTATION_KEY,
    mutationFn() {
      const ids = touched.map((row) => row.id);
      if (action === "run") return triggerEach(ids);
      const pause = { until: until || null, note: note.trim() || null, ...(asks && { times }) };
      return changeList(kind, action, ids, action === "pause" ? pause : { force });
    },
    async onSuccess(outcomes) {
      await client.invalidateQueries({ predicate: ({ queryKey }) => queryKey[0] !== "bulk" });
      const changed = rowsOf(outcomes);
      if (changed.length === touched.length) onClose();
      if (changed.length === 0) return;
      notifications.show({ message: `${describeSelection(changed, kind)} ${PAST[action]}` });
      onDone(changed);
    },
  });

  if (!preview.data) return <Loading query={preview} />;
  if (send.data?.some((outcome) => outcome.reason !== null)) {
    return (
      <div className="grid" role="alert">
        <LeftAlone title={`Not ${PAST[action]}`} outcomes={send.data} rows={byId} />
        <Group justify="flex-end">
          <Button onClick={onClose}>Done</Button>
        </Group>
      </div>
    );
  }
  const unseen = touched.filter((row) => hidden.has(row.id));
  const harmful = touched.filter((row) => action === "run" && row.delivery === "at_most_once");
  return (
    <form
      className="grid"
      onSubmit={(event) => {
        event.preventDefault();
        if (!isPast && !send.isPending) send.mutate();
      }}
    >
      <Names rows={touched.filter((row) => !hidden.has(row.id))} />
      <Names label="Selected, although the filter hides them" rows={unseen} />
      <Names label="Delivered at most once, so a duplicate call may be harmful" rows={harmful} />
      {touched.length > 0 && <Text size="sm">{EFFECTS[kind][action]}</Text>}
      <LeftAlone title="Left alone" outcomes={expected} rows={byId} />
      {(force || expected.some((outcome) => outcome.needsForce)) && (
        <Checkbox
          label={`${capitalize(action)} those too that are left alone for safety`}
          checked={force}
          onChange={(event) => setForce(event.currentTarget.checked)}
        />
      )}
      {action === "pause" && (
        <>
          <InstantInput
            label="Until"
            description={`${zone}. Leave it empty to pause until you resume them.`}
            value={until}
            zone={zone}
            error={isPast && "Choose a time in the future."}
            onChange={setUntil}
          />
          {asks && (
            <TimesChoice expected={expected} until={until} value={times} onChange={setTimes} />
          )}
          <TextInput
            label="Note"
            maxLength={MAX_NOTE}
            autoComplete="off"
            value={note}
            onChange={(event) => setNote(event.currentTarget.value)}
          />
        </>
      )}
      {preview.error && <ErrorNote error={preview.error} />}
      <Group justify="flex-end">
        <Button variant="default" disabled={send.isPending} onClick={onClose}>
          Cancel
        </Button>
        <Button
          type="submit"
          color={action === "delete" ? "red.8" : undefined}
          disabled={touched.length === 0}
          loading={send.isPending || preview.isPlaceholderData}
        >
          {capitalize(action)} {count(touched.length, kind)}
        </Button>
      </Group>
    </form>
  );
}

function hasEnded({ status }: Row, action: BulkRequest["action"]): boolean {
  if (action === "delete") return false;
  return ["cancelled", "retired"].includes(status) || (status === "completed" && action !== "run");
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.get(key)?.push(item)) groups.set(key, [item]);
  }
  return groups;
}

function Names({ label, rows }: { label?: string; rows: readonly NamedRow[] }) {
  if (rows.length === 0) return null;
  const now = serverTime.now();
  const byPause = groupBy(rows, ({ pause }) => {
    if (!pause) return "";
    const age = `paused ${formatDuration(now - Date.parse(pause.since))} ago`;
    return pause.note ? `${age}: “${pause.note}”` : age;
  });
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: A long list scrolls.
    <p className="bulk-names wrap" tabIndex={0}>
      {label && <strong>{label}: </strong>}
      {[...byPause].map(([pause, own]) => (
        <span key={pause} className={pause ? "bulk-pause" : undefined}>
          {own.map((row) => row.name).join(", ")}
          {pause && <span className="dim">, {pause}</span>}
        </span>
      ))}
    </p>
  );
}

function LeftAlone(props: {
  title: string;
  outcomes: readonly Outcome[];
  rows: ReadonlyMap<string, Row>;
}) {
  const left = props.outcomes.flatMap(({ ref, reason, pause }) => {
    const row = props.rows.get(ref);
    return reason !== null && row ? { ...row, pause, reason } : [];
  });
  return [...groupBy(left, ({ reason }) => reason)].map(([reason, rows]) => (
    <Names key={reason} label={`${props.title} (${reason})`} rows={rows} />
  ));
}
