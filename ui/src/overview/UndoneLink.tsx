import { Link } from "react-router";
import type { UndoneList } from "../api/schema";
import { count } from "../lib/text";

interface Props {
  list: UndoneList;
  /** The undone runs that the rows above it already count. */
  counted: number;
}

/** Leads to the list of undone work while it has further entries, or has lost some. */
export function UndoneLink({ list: { total, expired }, counted }: Props) {
  const facts = [
    total > counted && `${count(total, "run")}${counted > 0 ? " in all" : ""}`,
    expired > 0 && `${count(expired, "older run")} left the list without being done`,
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
