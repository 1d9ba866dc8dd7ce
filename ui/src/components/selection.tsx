import { useState } from "react";
import type { Chunks } from "../api/chunks";
import { RowCheckbox } from "./RowCheckbox";

export type Selection<T extends { id: string }> = ReturnType<typeof useSelection<T>>;

/** The selected rows of a list. They stay selected when a filter or scrolling hides them. */
export function useSelection<T extends { id: string }>(list: Chunks<T>) {
  const [selected, setSelected] = useState<ReadonlyMap<string, T>>(new Map());
  // Prefer the loaded rows, whose status may have changed since they were selected.
  const loaded = new Map(selected.size > 0 ? list.loaded().map((item) => [item.id, item]) : []);
  return {
    items: [...selected.values()].map((item) => loaded.get(item.id) ?? item),
    all: loaded.size > 0 && [...loaded.keys()].every((id) => selected.has(id)),
    has: (item: T) => selected.has(item.id),
    toggle: (item: T) =>
      setSelected((before) => {
        const next = new Map(before);
        if (!next.delete(item.id)) next.set(item.id, item);
        return next;
      }),
    remove(items: readonly { id: string }[]) {
      const ids = new Set(items.map((item) => item.id));
      setSelected((before) => new Map([...before].filter(([id]) => !ids.has(id))));
    },
    selectAll: () => setSelected(new Map(list.loaded().map((item) => [item.id, item]))),
    clear: () => setSelected(new Map()),
  };
}

/** The checkbox in a list's header, which selects all loaded rows. */
export function SelectAll<T extends { id: string }>({
  selection,
  label,
}: {
  selection: Selection<T>;
  label: string;
}) {
  const { all, items, clear, selectAll } = selection;
  return (
    <RowCheckbox
      label={label}
      checked={all}
      indeterminate={items.length > 0 && !all}
      onChange={all ? clear : selectAll}
    />
  );
}
