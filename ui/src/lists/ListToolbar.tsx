import { Button, Menu } from "@mantine/core";
import { IconCheck, IconFilter } from "@tabler/icons-react";
import { HealthBadge } from "../components/HealthBadge";
import { SearchInput } from "../components/SearchInput";
import { TagPicker } from "../components/TagPicker";
import { useUrlState } from "../lib/useUrlState";
import { type ListKind, type ListQuery, usedFilters } from "./kind";

/** A list's search and filters. The counts by health are filters too. */
export function ListToolbar({
  kind,
  query,
  counts,
}: {
  kind: ListKind;
  query: ListQuery;
  counts: object | undefined;
}) {
  const [, change] = useUrlState();
  const numbers = new Map<string, number>(Object.entries(counts ?? {}));
  const chosen = (name: string) => [query[name] ?? []].flat();
  const toggle = (name: string, value: string, multiple = false) => {
    const others = multiple ? chosen(name).filter((other) => other !== value) : [];
    change({ [name]: chosen(name).includes(value) ? others : [...others, value] });
  };
  const summary = kind.filters.flatMap(({ name, values }) =>
    chosen(name).map((key) => values[key]),
  );
  const used = usedFilters(query);
  return (
    <div className="toolbar list-toolbar">
      <SearchInput
        label={`Search ${kind.noun}s`}
        placeholder={kind.searches}
        value={query.text ?? ""}
        onChange={(text) => change({ text })}
      />
      <fieldset className="chips">
        <legend className="sr-only">Health</legend>
        {kind.healths.map((health) => (
          <button
            type="button"
            key={health}
            className="chip"
            data-none={numbers.get(health) === 0 || undefined}
            aria-pressed={chosen("health").includes(health)}
            onClick={() => toggle("health", health, true)}
          >
            <HealthBadge health={health} />
            <span className="dim num">{numbers.get(health)?.toLocaleString("en")}</span>
          </button>
        ))}
      </fieldset>
      {kind.filters.length > 0 && (
        <Menu closeOnItemClick={false} position="bottom-start" width={200}>
          <Menu.Target>
            <button type="button" className="chip more-filters" data-on={summary.length > 0}>
              <IconFilter size={14} aria-hidden="true" />
              <span className="cut">{summary.join(", ") || "Filter"}</span>
            </button>
          </Menu.Target>
          <Menu.Dropdown>
            {kind.filters.map(({ name, label, multiple, values }) => (
              <div key={name} role="group" aria-label={label}>
                <Menu.Label>{label}</Menu.Label>
                {Object.entries(values).map(([value, text]) => (
                  <Menu.Item
                    key={value}
                    rightSection={
                      chosen(name).includes(value) && (
                        <IconCheck size={14} role="img" aria-label="selected" />
                      )
                    }
                    onClick={() => toggle(name, value, multiple)}
                  >
                    {text}
                  </Menu.Item>
                ))}
              </div>
            ))}
          </Menu.Dropdown>
        </Menu>
      )}
      <TagPicker kind={kind.noun} tags={query.tag ?? []} onChange={(tag) => change({ tag })} />
      {used.length > 0 && (
        <Button
          variant="subtle"
          color="gray"
          onClick={() => change(Object.fromEntries(used.map((name) => [name, null])))}
        >
          Clear filters
        </Button>
      )}
    </div>
  );
}
