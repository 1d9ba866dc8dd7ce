import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { useSession } from "../api/session";
import { count } from "../lib/text";
import { namespaceSummaryQuery } from "./queries";
import { isTroubled } from "./statusSummary";

/** Rarely, because the server reads every namespace for it. */
const POLL_INTERVAL_MS = 60_000;

/**
 * Leads to the viewer's other namespaces if they need attention, or if this one is empty. An admin
 * starts in `default`, which is empty if every team has a namespace of its own.
 */
export function OtherNamespaces({ isEmpty }: { isEmpty: boolean }) {
  const { namespace, namespaces } = useSession();
  const hasOthers = namespaces.length > 1;
  const { data } = useQuery({
    ...namespaceSummaryQuery(),
    enabled: hasOthers,
    staleTime: POLL_INTERVAL_MS,
    refetchInterval: POLL_INTERVAL_MS,
  });
  const others = data?.items.filter(({ name }) => name !== namespace) ?? [];
  const troubled = others.filter(({ headline }) => isTroubled(headline)).length;
  if (!hasOthers || !(troubled || isEmpty)) return null;
  return (
    <div className={troubled ? "note warn" : "note"}>
      <div>
        {troubled
          ? `${count(troubled, "other namespace needs", "other namespaces need")} attention. See `
          : "This namespace is empty. See the state of the others under "}
        <Link className="link" to="/namespaces">
          All namespaces
        </Link>
        .
      </div>
    </div>
  );
}
