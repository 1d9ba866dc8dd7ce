import { hashKey, useMutation } from "@tanstack/react-query";
import { useRef, useState } from "react";
import type { ChunkSource, Chunks } from "../api/chunks";
import { readAll } from "../api/pages";
import { RowCheckbox } from "../components/RowCheckbox";
import { showFailure } from "../components/Toasts";

export type Selection<T extends { id: string }> = ReturnType<typeof useSelection<T>>;

/** A selected row, and the query hash of the list in which it was selected. */
type Rows<T> = ReadonlyMap<string, { item: T; list: string }>;

/** The selected rows of a list. They stay selected when a filter or scrolling hides them. */
export function useSelection<T extends { id: string }>(list: Chunks<T>, source: ChunkSource<T>) {
  const [selected, setSelected] = useState<Rows<T>>(new Map());
  const hash = hashKey(source.key);
  const rowsOf = (items: readonly T[]): Rows<T> =>
    new Map(items.map((item) => [item.id, { item, list: hash }]));
  const reading = useRef<AbortController>(null);
  const matches = useMutation({
    mutationFn: async (signal: AbortSignal) => {
      const { items } = await readAll(({ cursor }) => source.read(cursor ?? null, signal));
      if (!signal.aborted) setSelected(rowsOf(items));
    },
    onError(error, signal) {
      if (signal.aborted) return;
      setSelected(new Map()); // A part of the matches would look like all of them.
      showFailure("Could not select all", error);
    },
  });
  function change(next: (before: Rows<T>) => Rows<T>) {
    reading.current?.abort();
    setSelected(next);
  }
  // Prefer the loaded rows, whose status may have changed since they were selected.
  const loaded = new Map(selected.size > 0 ? list.loaded().map((item) => [item.id, item]) : []);
  const rows = [...selected.values()];
  return {
    items: rows.map(({ item }) => loaded.get(item.id) ?? item),
    /** The ids of the rows that were selected under another filter, and are not in this list. */
    hidden: new Set(
      rows.filter((row) => row.list !== hash && !loaded.has(row.item.id)).map((row) => row.item.id),
    ),
    all: loaded.size > 0 && [...loaded.keys()].every((id) => selected.has(id)),
    /** Whether `selectAll` still reads the matches that have not been shown. */
    isGrowing: matches.isPending,
    has: (item: T) => selected.has(item.id),
    toggle: (item: T) =>
      change((before) => {
        const next = new Map(before);
        if (!next.delete(item.id)) next.set(item.id, { item, list: hash });
        return next;
      }),
    remove(items: readonly { id: string }[]) {
      const ids = new Set(items.map((item) => item.id));
      change((before) => new Map([...before].filter(([id]) => !ids.has(id))));
    },
    selectAll() {
      const items = list.loaded();
      change(() => rowsOf(items));
      if (items.length >= list.count) return;
      reading.current = new AbortController();
      matches.mutate(reading.current.signal);
    },
    clear: () => change(() => new Map()),
  };
}

/** The checkbox in a list's header, which selects all rows that match the filters. */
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
