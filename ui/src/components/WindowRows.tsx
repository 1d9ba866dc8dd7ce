import type { CSSProperties, ReactNode } from "react";
import type { Chunks } from "../api/chunks";
import { SkeletonLines } from "./Panel";
import { useLinks } from "./useLinks";
import type { useWindowRows } from "./useWindowRows";

/** The position of a row in a virtualized list. */
export interface RowPosition {
  index: number;
  top: number;
  height: number;
}

/** The inline style that positions a row. */
export function rowStyle({ top, height }: { top: number; height: number }): CSSProperties {
  return { height, transform: `translateY(${top}px)` };
}

/** Renders the visible rows of a paginated list, with placeholders for those still loading. */
export function WindowRows<T>({
  list,
  viewport,
  empty,
  row,
}: {
  list: Chunks<T>;
  viewport: ReturnType<typeof useWindowRows>;
  /** The message for an empty list. */
  empty: string;
  row: (item: T, position: RowPosition) => ReactNode;
}) {
  const onLinkClick = useLinks();
  const { ref, rows, total, margin } = viewport;
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: Enter on a link fires a click
    <div
      ref={ref}
      role="rowgroup"
      className="vgrid"
      style={{ height: total || undefined }}
      data-testid="rows"
      data-old={list.stale || undefined}
      aria-busy={list.pending || undefined}
      onClick={onLinkClick}
    >
      {list.pending && <SkeletonLines count={8} />}
      {!list.pending && !list.error && !list.stopped && list.count === 0 && (
        <div className="blank">{empty}</div>
      )}
      {rows.map(({ index, start, size }) => {
        const position = { index, top: start - margin, height: size };
        const item = list.at(index);
        if (item) return row(item, position);
        return <div key={index} className="vrow placeholder" style={rowStyle(position)} />;
      })}
    </div>
  );
}
