import { Link } from "react-router";
import type { UndoneList } from "../api/schema";
import { count } from "../lib/text";

interface Props {
  list: UndoneList;
  /** The undone runs that the rows above it already count. */
  counted: number;
}

/** Leads to the list of undone work while it has further entries, has lost some, or may be incomplete. */
export function UndoneLink({ list: { total, expired, upgrading }, counted }: Props) {
  const facts = [
    total > counted && `${count(total, "run")}${counted > 0 ? " in all" : ""}`,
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
