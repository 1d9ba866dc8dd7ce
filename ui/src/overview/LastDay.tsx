import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { reportQuery } from "../api/queries";

/** Says what went wrong in the last 24 hours, if anything did, and leads to the timeline. */
export function LastDay() {
  const trouble = useQuery(reportQuery({ since: "24h", limit: 1 })).data?.trouble;
  if (!trouble) return null;
  return (
    <div className="entry">
      <Link className="link" to="/timeline">
        In the last 24 hours, {trouble}.
      </Link>
    </div>
  );
}
