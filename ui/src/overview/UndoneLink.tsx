import { Link } from "react-router";
import type { UndoneList } from "../api/schema";
import { count } from "../lib/text";

/** Leads to the list of undone work while it has entries, has lost some, or may be incomplete. */
export function UndoneLink({ list: { total, expired, upgrading } }: { list: UndoneList }) {
  const facts = [
    total > 0 && count(total, "run"),
    expired > 0 && `${count(expired, "older run")} left the list without being done`,
    upgrading && "the list may be incomplete until the upgrade has finished",
  ].filter(Boolean);
  if (facts.length === 0) return null;
  return (
    <div className="entry">
      <Link className="link" to="/undone">
        Undone work: {facts.join("; ")}
      </Link>
    </div>
  );
}
