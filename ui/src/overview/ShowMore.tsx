import { Button } from "@mantine/core";

/** The lists are polled, so they stay short. */
const MAX_ROWS = 100;

/** Counts the rows that a list leaves out, and raises its limit if that can still rise. */
export function ShowMore({
  list,
  limit,
  onChange,
}: {
  list: { items: readonly unknown[]; total: number };
  limit: number;
  onChange: (limit: number) => void;
}) {
  const hidden = list.total - list.items.length;
  if (hidden <= 0) return null;
  const more = `${hidden.toLocaleString("en")} more`;
  return (
    <div className="show-more">
      {limit < MAX_ROWS ? (
        <Button variant="subtle" px={0} onClick={() => onChange(MAX_ROWS)}>
          {list.total > MAX_ROWS ? `Show ${MAX_ROWS - limit} of ${more}` : `Show ${more}`}
        </Button>
      ) : (
        <span className="dim">and {more}</span>
      )}
    </div>
  );
}
