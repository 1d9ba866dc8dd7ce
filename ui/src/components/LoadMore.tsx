import { Button } from "@mantine/core";
import type { UseInfiniteQueryResult } from "@tanstack/react-query";
import { ErrorNote } from "./ErrorNote";

/** The end of a list that has more to read. */
export function LoadMore({
  noun,
  stopped,
  empty,
  loading = false,
  onClick,
}: {
  /** What the list contains, in the plural. */
  noun: string;
  /** Whether the search stopped before it had filled a page. */
  stopped: boolean;
  empty: boolean;
  loading?: boolean;
  onClick: () => void;
}) {
  return (
    <div className="blank with-action">
      {stopped && (
        <span role="status">
          {empty && "No matches so far. "}Older {noun} have not been searched yet.
        </span>
      )}
      <Button variant="default" loading={loading} onClick={onClick}>
        {stopped ? `Search older ${noun}` : "Load more"}
      </Button>
    </div>
  );
}

/** The button for the next page of a list, if it has one. */
export function NextPage({ list }: { list: UseInfiniteQueryResult<unknown, unknown> }) {
  if (!list.hasNextPage) return null;
  return (
    <>
      {list.isFetchNextPageError && <ErrorNote error={list.error} />}
      <div className="blank">
        <Button
          variant="default"
          loading={list.isFetchingNextPage}
          onClick={() => void list.fetchNextPage()}
        >
          Load more
        </Button>
      </div>
    </>
  );
}

/** The note above a list that took too many requests to keep it up to date. */
export function UpdatesPaused({ restart }: { restart: () => void }) {
  return (
    <div className="blank with-action">
      This list does not update while you look further back.
      <Button variant="default" size="compact-xs" onClick={restart}>
        Back to the latest
      </Button>
    </div>
  );
}
