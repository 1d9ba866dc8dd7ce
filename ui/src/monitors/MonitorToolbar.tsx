import { Button } from "@mantine/core";
import { memo } from "react";
import type { HealthCountOut } from "../api/schema";
import { HealthBadge } from "../components/HealthBadge";
import { SearchInput } from "../components/SearchInput";
import { Segments } from "../components/Segments";
import { TagPicker } from "../components/TagPicker";
import type { useUrlState } from "../lib/useUrlState";
import { isFiltered, type MonitorListFilter } from "./filter";
import { HEALTHS } from "./labels";

/** The filters and sort order of the monitor list. */
export const MonitorToolbar = memo(function MonitorToolbar({
  filter,
  counts,
  change,
}: {
  filter: MonitorListFilter;
  counts: HealthCountOut | undefined;
  change: ReturnType<typeof useUrlState>[1];
}) {
  const { text, healths, tags, byName } = filter;
  return (
    <div className="toolbar">
      <SearchInput
        label="Search monitors"
        placeholder="Name or description"
        value={text}
        onChange={(value) => change({ text: value })}
      />
      <fieldset className="chips" style={{ border: 0, padding: 0, margin: 0 }}>
        <legend className="sr-only">Health</legend>
        {HEALTHS.map((health) => (
          <button
            type="button"
            key={health}
            className="chip"
            aria-pressed={healths.includes(health)}
            onClick={() =>
              change({
                health: healths.includes(health)
                  ? healths.filter((other) => other !== health)
                  : [...healths, health],
              })
            }
          >
            <HealthBadge health={health} />
            {counts && <span className="dim num">{counts[health].toLocaleString("en")}</span>}
          </button>
        ))}
      </fieldset>
      <Segments
        label="Sort by"
        data={[
          { value: "health", label: "Unhealthy first" },
          { value: "name", label: "Name (A-Z)" },
        ]}
        value={byName ? "name" : "health"}
        onChange={(value) => change({ sort: value === "name" ? value : null })}
      />
      <TagPicker kind="monitor" tags={tags} onChange={(tag) => change({ tag })} />
      {isFiltered(filter) && (
        <Button
          variant="subtle"
          color="gray"
          onClick={() => change({ text: null, health: null, tag: null, source: null })}
        >
          Clear filters
        </Button>
      )}
    </div>
  );
});
