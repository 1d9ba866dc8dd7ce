import { Button, Checkbox } from "@mantine/core";
import { useState } from "react";
import { EntryText } from "./EntryText";
import { distinct, type Entry, groupEntries, keyOf, without } from "./entries";

const FIRST_SHOWN = 12;

interface Props {
  entries: readonly Entry[];
  selected: readonly Entry[];
  onChange: (selected: Entry[]) => void;
}

/** A checkbox for each period, by job and oldest first. */
export function Checklist({ entries, ...selection }: Props) {
  return groupEntries(entries).map((group) => (
    <JobChecklist key={group[0].job_id} first={group[0]} entries={group} {...selection} />
  ));
}

function JobChecklist({ first, entries, selected, onChange }: Props & { first: Entry }) {
  const [limit, setLimit] = useState(FIRST_SHOWN);
  const keys = new Set(selected.map(keyOf));
  const set = (changed: readonly Entry[], checked: boolean) =>
    onChange(checked ? distinct([...selected, ...changed]) : without(selected, changed));
  // The next run is selected only by itself.
  const past = entries.filter(({ period }) => period.reason !== "expected");
  const hasAll = past.every((entry) => keys.has(keyOf(entry)));
  const timeOf = ({ period }: Entry) => Date.parse(period.fire_time);
  return (
    <fieldset className="work-checklist" aria-label={first.job_name}>
      <div className="work-head">
        <span className="grow wrap">
          <strong>{first.job_name}</strong>
        </span>
        {past.length > 1 && (
          <Button variant="default" onClick={() => set(past, !hasAll)}>
            {hasAll ? "Select none" : `Select all ${past.length.toLocaleString("en")}`}
          </Button>
        )}
      </div>
      {entries
        .toSorted((a, b) => timeOf(a) - timeOf(b))
        .slice(0, limit)
        .map((entry) => (
          <Checkbox
            key={keyOf(entry)}
            label={<EntryText entry={entry} />}
            checked={keys.has(keyOf(entry))}
            onChange={(event) => set([entry], event.currentTarget.checked)}
          />
        ))}
      {entries.length > limit && (
        <Button variant="default" onClick={() => setLimit(entries.length)}>
          Show {(entries.length - limit).toLocaleString("en")} more
        </Button>
      )}
    </fieldset>
  );
}
