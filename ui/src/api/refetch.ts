import { matchQuery, type Query, type QueryClient, type QueryFilters } from "@tanstack/react-query";

/**
 * Refetches queries without cancelling their requests, since a slow one might then never finish.
 * A request in flight may have been answered before the event, so another follows it.
 */
export function refetchAfterEvent(client: QueryClient, filters: QueryFilters): void {
  for (const query of client.getQueryCache().findAll(filters)) {
    const predicate = (other: Query) => other === query && matchQuery(filters, other);
    const refetch = () => client.invalidateQueries({ predicate }, { cancelRefetch: false });
    if (query.state.fetchStatus === "fetching") void refetch().then(refetch);
    else void refetch();
  }
}
