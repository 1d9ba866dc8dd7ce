import { Button, Checkbox, TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useEffect, useRef, useState } from "react";
import { inputMessageOf } from "../api/problem";
import type { BulkMarkIn } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { count } from "../lib/text";
import { CHECK_HELP } from "../periods/states";
import { BulkSummary } from "./BulkSummary";
import { type BulkRequest, type BulkResult, countPeriods, sendBatches } from "./batches";
import { MarkNote, MarkStatus } from "./MarkFields";
import { type Named, READ_ONCE, refreshWork } from "./requests";
import "./work.css";

const FIELDS = [
  { key: "tags", label: "Tags", description: "Jobs with all of these.", example: "reminders" },
  { key: "name", label: "Name", description: "* stands for any text.", example: "refund-*" },
  { key: "from", label: "From", description: "In each job's time zone.", example: "2026-12-01" },
  { key: "to", label: "To", description: "Included.", example: "2026-12-01 08:30" },
] as const;

interface Props {
  action: BulkRequest["action"];
  /** The jobs that the user has chosen already. */
  jobs?: readonly Named[];
  onClose: () => void;
}

/** Selects the undone work of many jobs, previews a mark or a repair, and shows its progress. */
export default function BulkForm({ action, jobs, onClose }: Props) {
  const client = useQueryClient();
  const [typed, setTyped] = useState({ tags: "", name: "", from: "", to: "" });
  const [filter] = useDebouncedValue(typed, 400);
  const [status, setStatus] = useState<BulkMarkIn["status"]>("done");
  const [note, setNote] = useState("");
  const [repeat, setRepeat] = useState(false);
  const [done, setDone] = useState<BulkResult>();
  const [found, setFound] = useState(0);
  const selection = {
    jobs: jobs?.map(({ id }) => id),
    tags: filter.tags.split(/[\s,]/).filter(Boolean),
    name: filter.name.trim() || "*",
    from: filter.from.trim() || undefined,
    to: filter.to.trim() || undefined,
  };
  const build = (more: { as_of?: string; note?: string } = {}): BulkRequest =>
    action === "mark"
      ? { action, body: { ...selection, status, ...more } }
      : { action, body: { ...selection, repeat_uncertain: repeat, as_of: more.as_of } };
  const preview = useQuery({
    queryKey: ["bulk-preview", build()],
    queryFn: ({ signal }) => {
      setFound(0);
      const onProgress = ({ items, left_out }: BulkResult) => {
        if (!signal.aborted) setFound(countPeriods([...items, ...left_out]));
      };
      return sendBatches(build(), { preview: true, signal, onProgress });
    },
    ...READ_ONCE,
  });
  const running = useRef<AbortController>(null);
  useEffect(() => () => running.current?.abort(), []);
  const save = useMutation({
    mutationFn: () => {
      running.current = new AbortController();
      const options = { preview: false, signal: running.current.signal, onProgress: setDone };
      return sendBatches(build({ as_of: preview.data?.as_of, note }), options);
    },
    onSettled: () => refreshWork(client),
  });
  const total = countPeriods(preview.data?.items ?? []);
  if (!save.isIdle) {
    const reached = countPeriods(done?.items ?? []);
    const counts = `${reached.toLocaleString("en")} of ${count(total, "run")}`;
    return (
      <div className="grid">
        <div role="status">
          {action === "mark" ? `Marked ${counts} as ${status}.` : `Repairing ${counts}.`}{" "}
          {save.isPending && "Keep this dialog open until the end."}
          {save.isSuccess && action === "repair" && "Each leaves the list once it has succeeded."}
          {save.isError && "It stopped before the end. Start it again for the rest."}
        </div>
        <progress className="work-progress" aria-label="Progress" value={reached} max={total} />
        {save.data && save.data.left_out.length > 0 && <BulkSummary result={save.data} />}
        {save.error && <ErrorNote error={inputMessageOf(save.error)} />}
        <Button size="md" variant="default" autoFocus onClick={onClose}>
          {save.isPending ? "Stop" : "Done"}
        </Button>
      </div>
    );
  }
  const runs = total > 0 ? count(total, "run") : "";
  return (
    <form
      className="grid"
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate();
      }}
    >
      <div>
        {action === "mark"
          ? "A mark records that work needs no run, so that no repair starts it later."
          : "A repair starts one run a second, each with its original date."}{" "}
        Leave the fields empty to select all undone work{jobs && " of these jobs"}.
      </div>
      <div className="work-fields">
        {FIELDS.map(({ key, label, description, example }) => (
          <TextInput
            key={key}
            label={label}
            description={`${description} For example ${example}`}
            autoComplete="off"
            value={typed[key]}
            onChange={(event) => setTyped({ ...typed, [key]: event.currentTarget.value })}
          />
        ))}
      </div>
      {action === "mark" ? (
        <MarkStatus status={status} onStatus={setStatus} />
      ) : (
        <Checkbox
          label="Also run the work in the state Check"
          description={`${CHECK_HELP} Find that out first.`}
          checked={repeat}
          onChange={(event) => setRepeat(event.currentTarget.checked)}
        />
      )}
      {action === "mark" && <MarkNote note={note} onNote={setNote} />}
      {preview.data && <BulkSummary result={preview.data} />}
      {preview.error && <ErrorNote error={inputMessageOf(preview.error)} />}
      {preview.isPending && (
        <div className="dim">Searching… {found > 0 && `${count(found, "run")} so far`}</div>
      )}
      <div className="work-submit">
        <Button type="submit" size="md" disabled={total === 0 || typed !== filter}>
          {action === "mark" ? `Mark ${runs} as ${status}` : `Repair ${runs}`}
        </Button>
      </div>
    </form>
  );
}
