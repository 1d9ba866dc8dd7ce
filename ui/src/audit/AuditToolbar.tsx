import { Button, Checkbox } from "@mantine/core";
import { IconSearch } from "@tabler/icons-react";
import { useId } from "react";
import type { AuditFilter } from "../api/audit";
import type { AuditEntryOut } from "../api/schema";
import { useSession } from "../api/session";
import { NameFilter } from "../components/NameFilter";
import { TimeRangeInputs } from "../components/TimeRangeInputs";
import { useUrlState } from "../lib/useUrlState";

const PARAMETERS = ["subject", "actor", "action", "since", "until"];

/** The filter in the URL. Where only one namespace exists, its log includes the server's entries. */
export function useAuditFilter(): AuditFilter {
  const [params] = useUrlState();
  const { namespace, namespaces, allNamespaces } = useSession();
  const all = allNamespaces && (params.has("all") || namespaces.length === 1);
  return {
    namespace: all ? null : namespace,
    params: Object.fromEntries(
      [...params].filter(([name, value]) => value && PARAMETERS.includes(name)),
    ),
  };
}

/** The filters of the audit log. It suggests the actors and actions of `entries`. */
export function AuditToolbar({ entries }: { entries: readonly AuditEntryOut[] }) {
  const [params, change] = useUrlState();
  const { namespaces, allNamespaces } = useSession();
  const id = useId();
  const input = (name: string) => ({
    value: params.get(name) ?? "",
    onChange: (value: string) => change({ [name]: value }),
  });
  const suggestions = {
    actor: entries.map(({ actor }) => actor.name),
    action: entries.flatMap(({ action }) => [action.replace(/\..*/, ""), action]),
  };
  return (
    <div className="toolbar">
      <NameFilter
        className="search"
        data-page-search
        aria-label="Resource"
        placeholder="Resource"
        leftSection={<IconSearch size={14} aria-hidden="true" />}
        {...input("subject")}
      />
      <div className="pair">
        <NameFilter
          w={120}
          aria-label="Actor"
          placeholder="Key or user"
          list={`${id}actor`}
          {...input("actor")}
        />
        <NameFilter
          w={160}
          aria-label="Action"
          placeholder="Action"
          list={`${id}action`}
          {...input("action")}
        />
      </div>
      {Object.entries(suggestions).map(([name, values]) => (
        <datalist key={name} id={id + name}>
          {[...new Set(values)].sort().map((value) => (
            <option key={value} value={value} />
          ))}
        </datalist>
      ))}
      <TimeRangeInputs subject="Recorded" />
      {allNamespaces && namespaces.length > 1 && (
        <Checkbox
          size="xs"
          label="All namespaces"
          checked={params.has("all")}
          onChange={(event) => change({ all: event.currentTarget.checked ? "1" : null })}
        />
      )}
      {PARAMETERS.some((name) => params.has(name)) && (
        <Button
          variant="subtle"
          color="gray"
          onClick={() => change(Object.fromEntries(PARAMETERS.map((name) => [name, null])))}
        >
          Clear filters
        </Button>
      )}
    </div>
  );
}
