import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { RelTime } from "../components/Time";
import { ALL_TAGS } from "../lib/permissions";
import { useTitle } from "../lib/useTitle";
import {
  describeLimits,
  POLL_INTERVAL_MS,
  poolPage,
  poolStateLabel,
  poolsQuery,
} from "../pools/query";

export default function Pools() {
  useTitle("Pools");
  const { data, error, refetch } = useQuery({ ...poolsQuery, refetchInterval: POLL_INTERVAL_MS });
  const refused = useSession().refusal("define", ALL_TAGS);
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Pools</h1>
          <div className="dim">Concurrency and rate limits that jobs share across all nodes.</div>
        </div>
        <div className="actions">
          <Guarded reason={refused}>
            {(disabled) => (
              <LinkButton
                to="/pools/new"
                leftSection={<IconPlus size={15} aria-hidden="true" />}
                disabled={disabled}
              >
                New pool
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      {error && !data ? (
        <ErrorNote error={error} retry={() => void refetch()} />
      ) : (
        <ScrollX panel label="Pools">
          {!data ? (
            <SkeletonLines />
          ) : data.items.length === 0 ? (
            <div className="blank">
              No pools yet. Create one to run one job at a time on a database, or to keep calls
              within the rate limit of an API.
            </div>
          ) : (
            <table className="table stacked">
              <thead>
                <tr>
                  <th>Name</th>
                  <th>State</th>
                  <th>Limits</th>
                  <th className="right">Running</th>
                  <th className="right">Waiting</th>
                  <th>Waiting since</th>
                </tr>
              </thead>
              <tbody>
                {data.items.map((pool) => (
                  <tr key={pool.name}>
                    <td>
                      <Link className="name entry-name" to={poolPage(pool.name)}>
                        {pool.name}
                      </Link>
                      {pool.description && <div className="dim">{pool.description}</div>}
                    </td>
                    <td data-label="State">{poolStateLabel(pool)}</td>
                    <td data-label="Limits">{describeLimits(pool)}</td>
                    <td data-label="Running" className="right num">
                      {pool.running.toLocaleString("en")}
                    </td>
                    <td data-label="Waiting" className="right num">
                      {pool.waiting.toLocaleString("en")}
                    </td>
                    <td data-label="Waiting since">
                      {pool.waiting_since && <RelTime at={pool.waiting_since} />}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          )}
        </ScrollX>
      )}
    </>
  );
}
