import { ErrorNote } from "./ErrorNote";
import { SkeletonLines } from "./Panel";

/** Stands in for a page whose query has no data yet: a placeholder, or the error. */
export function Loading({ query }: { query: { error: unknown; refetch: () => unknown } }) {
  if (query.error) return <ErrorNote error={query.error} retry={() => void query.refetch()} />;
  return (
    <section className="panel">
      <SkeletonLines count={8} />
    </section>
  );
}
