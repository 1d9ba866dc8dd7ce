import { Button, Select } from "@mantine/core";
import { memo } from "react";
import type { JobStatus } from "../api/schema";
import { SearchInput } from "../components/SearchInput";
import { StatusBadge } from "../components/State";
import { TagPicker } from "../components/TagPicker";
import type { useUrlState } from "../lib/useUrlState";
import { isFiltered, type JobListFilter, STATUSES } from "./query";

/** The filters of the job list. */
export const JobToolbar = memo(function JobToolbar({
  filter,
  counts,
  change,
}: {
  filter: JobListFilter;
  counts: Record<JobStatus, number> | Partial<Record<JobStatus, number>> | undefined;
  change: ReturnType<typeof useUrlState>[1];
}) {
  const { text, statuses, tags, kind, result } = filter;
  return (
    <div className="toolbar">
      <SearchInput label="Search jobs" value={text} onChange={(value) => change({ text: value })} />
      <fieldset className="chips" style={{ border: 0, padding: 0, margin: 0 }}>
        <legend className="sr-only">Status</legend>
        {STATUSES.map((status) => (
          <button
            type="button"
            key={status}
            className="chip"
            aria-pressed={statuses.includes(status)}
            onClick={() =>
              change({
                status: statuses.includes(status)
                  ? statuses.filter((other) => other !== status)
                  : [...statuses, status],
              })
            }
          >
            <StatusBadge status={status} />
            {counts && (
              <span className="dim num">{(counts[status] ?? 0).toLocaleString("en")}</span>
            )}
          </button>
        ))}
      </fieldset>
      <Select
        w={128}
        size="xs"
        aria-label="Schedule type"
        data={[
          { value: "", label: "Any schedule" },
          { value: "cron", label: "Cron" },
          { value: "oncalendar", label: "systemd" },
          { value: "every", label: "Interval" },
          { value: "at", label: "Once" },
          { value: "on_demand", label: "No schedule" },
        ]}
        value={kind}
        allowDeselect={false}
        onChange={(value) => change({ kind: value })}
      />
      <Select
        w={138}
        size="xs"
        aria-label="Last result"
        data={[
          { value: "", label: "Any result" },
          { value: "failed", label: "Last run failed" },
          { value: "succeeded", label: "Last run succeeded" },
        ]}
        value={result}
        allowDeselect={false}
        onChange={(value) => change({ last_result: value })}
      />
      <TagPicker kind="job" tags={tags} onChange={(tag) => change({ tag })} />
      {isFiltered(filter) && (
        <Button
          variant="subtle"
          color="gray"
          onClick={() =>
            change({ text: null, status: null, tag: null, kind: null, last_result: null })
          }
        >
          Clear filters
        </Button>
      )}
    </div>
  );
});
