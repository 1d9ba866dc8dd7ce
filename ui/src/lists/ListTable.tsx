import { IconArrowDown, IconArrowUp } from "@tabler/icons-react";
import { useRef } from "react";
import { useNavigate } from "react-router";
import { useSilences } from "../alerts/useSilences";
import type { Chunks } from "../api/chunks";
import { SelectAll, type Selection } from "../bulk/selection";
import { ErrorNote } from "../components/ErrorNote";
import { useRowKeys } from "../components/useRowKeys";
import { useWindowRows } from "../components/useWindowRows";
import { WindowRows } from "../components/WindowRows";
import { capitalize } from "../lib/text";
import { useUrlState } from "../lib/useUrlState";
import type { ListKind, ListQuery } from "./kind";
import { type Listed, ListRow, type RowContent, type RowHandlers } from "./ListRow";
import { type Recent, useRecent } from "./useRecent";

const ROW_HEIGHT = 50;
const PHONE_ROW_HEIGHT = 88;

/** The virtualized table of jobs or monitors. */
export function ListTable<T extends Listed>({
  kind,
  query,
  list,
  selection,
  describe,
  useRecentBlocks,
  onMenu,
}: {
  kind: ListKind;
  query: ListQuery;
  list: Chunks<T>;
  selection: Selection<T>;
  describe: (item: T) => RowContent;
  useRecentBlocks: (blocks: string[][]) => Recent[];
  onMenu?: RowHandlers<T>["menu"];
}) {
  const { noun } = kind;
  const navigate = useNavigate();
  const [, change] = useUrlState();
  const viewport = useWindowRows({
    count: list.count,
    height: ROW_HEIGHT,
    phoneHeight: PHONE_ROW_HEIGHT,
    show: list.show,
  });
  const recent = useRecent(list, viewport, useRecentBlocks);
  const silences = useSilences(
    noun,
    viewport.rows.map(({ index }) => list.at(index)?.id),
  );
  const atRow = (act: (item: T) => void) => (index: number) => {
    const item = list.at(index);
    if (item) act(item);
  };
  const current = useRowKeys({
    length: list.count,
    scrollTo: (index) => viewport.scrollTo(index),
    open: atRow((item) => void navigate(describe(item).path)),
    toggle: atRow(selection.toggle),
    clear: selection.clear,
  });
  const latest: RowHandlers<T> = {
    toggle: selection.toggle,
    tag: (tag) => change({ tag: [...new Set([...(query.tag ?? []), tag])] }),
    menu: onMenu,
  };
  const handlers = useRef(latest);
  handlers.current = latest;

  const header = (label: string, field = "") => {
    const direction = { [field]: "ascending", [`-${field}`]: "descending" } as const;
    const sorted = direction[query.sort];
    const next = sorted === "ascending" && `-${field}` in kind.sorts ? `-${field}` : field;
    const Arrow = sorted === "ascending" ? IconArrowUp : IconArrowDown;
    return (
      <span role="columnheader" aria-sort={sorted}>
        {field in kind.sorts ? (
          <button
            type="button"
            className="sort"
            aria-label={`${label}, sort: ${kind.sorts[next]}`}
            onClick={() => change({ sort: next === "health" ? null : next })}
          >
            {label}
            {sorted && <Arrow size={12} aria-hidden="true" />}
          </button>
        ) : (
          label
        )}
      </span>
    );
  };

  if (list.error && list.count === 0) return <ErrorNote error={list.error} retry={list.retry} />;
  return (
    <div className="panel" role="table" aria-label={kind.title} aria-rowcount={list.count + 1}>
      <div role="rowgroup">
        <div className="vhead list-grid" role="row" aria-rowindex={1}>
          <span role="columnheader">
            <SelectAll selection={selection} label={`Select all matching ${noun}s`} />
          </span>
          {header("Health", "health")}
          {header(capitalize(noun), "name")}
          {header("Last success")}
          {header("Next run", "next_fire_at")}
          {header("Recent results", "last_result")}
          {onMenu && (
            <span role="columnheader">
              <span className="sr-only">Actions</span>
            </span>
          )}
        </div>
      </div>
      <WindowRows
        list={list}
        viewport={viewport}
        empty={`No ${noun}s match the filters.`}
        row={(item, position) => (
          <ListRow
            key={item.id}
            {...{ noun, item, describe, handlers, ...position }}
            recent={recent.get(item.id)}
            silence={silences.find((silence) => silence.subject_ids.includes(item.id))}
            selected={selection.has(item)}
            current={position.index === current}
            phone={viewport.phone}
          />
        )}
      />
      {list.error && <ErrorNote error={list.error} retry={list.retry} />}
    </div>
  );
}
