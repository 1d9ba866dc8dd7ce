import { useQuery } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { useSession, useSessionQuery } from "../api/session";

/** Warns that the namespace in the URL does not exist, until its first resource creates it. */
export function MissingNamespace() {
  const { namespace } = useSession();
  const existed = useSessionQuery().data?.namespaces?.includes(namespace) ?? true;
  const { data: exists } = useQuery({
    queryKey: ["namespaces", "exists", namespace],
    queryFn: async ({ signal }) => {
      const { items } = await unwrap(api.GET("/api/v1/namespaces", { signal }));
      return items.some((item) => item.name === namespace);
    },
    enabled: !existed,
    refetchInterval: ({ state }) => (state.data ? false : 3_000),
  });
  if (existed || exists) return null;
  return (
    <div className="banner warn" role="status">
      <span className="wrap">
        The namespace <strong>{namespace}</strong> does not exist. Its first key, job, monitor or
        channel creates it. If the name is wrong, choose another in the namespace menu.
      </span>
    </div>
  );
}
