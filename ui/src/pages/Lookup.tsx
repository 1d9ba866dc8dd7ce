import { Navigate, useLocation, useParams } from "react-router";
import { api, unwrap } from "../api/client";
import { useDetail } from "../components/useDetail";
import { pagePath } from "../lib/paths";

/** Leads from the name of a job or monitor to its page; see `lookupPath`. */
export default function Lookup() {
  const { ref = "" } = useParams();
  const kind = useLocation().pathname.startsWith("/jobs/") ? "job" : "monitor";
  const { data, fallback } = useDetail(kind, {
    queryKey: ["lookup", kind, ref],
    queryFn: ({ signal }): Promise<{ id: string }> =>
      unwrap(api.GET(`/api/v1/${kind}s/{ref}`, { params: { path: { ref } }, signal })),
    // The name may belong to another one next time.
    gcTime: 0,
  });
  return data ? <Navigate to={pagePath({ kind, id: data.id })} replace /> : fallback;
}
