import { Link, useParams } from "react-router";
import type { PoolEntryOut, PoolOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { Panel } from "../components/Panel";
import { RelTime } from "../components/Time";
import { useDetail } from "../components/useDetail";
import { ALL_TAGS } from "../lib/permissions";
import { useTitle } from "../lib/useTitle";
import { PoolActions, PoolPauseNote } from "../pools/PoolActions";
import { describeLimits, poolPage, poolUsageQuery } from "../pools/query";

export default function Pool() {
  const { ref = "" } = useParams();
  useTitle(`${ref} · Pool`);
  const { data, fallback } = useDetail("pool", poolUsageQuery(ref));
  const refused = useSession().refusal("define", ALL_TAGS);
  if (!data) return fallback;
  const { pool, queue } = data;
  return (
    <>
      <div className="page-head">
        <div>
          <h1>{pool.name}</h1>
          {pool.description && <div>{pool.description}</div>}
          <div className="dim">
            {describeLimits(pool)}. A wait of {pool.max_wait} opens an incident.
            {pool.expire_after && ` Runs expire after waiting ${pool.expire_after}.`}
          </div>
        </div>
        <div className="actions">
          <PoolActions pool={pool} />
          <Guarded reason={refused}>
            {(disabled) => (
              <LinkButton to={`${poolPage(pool.name)}/edit`} disabled={disabled}>
                Edit
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      <StoppedNotice pool={pool} />
      <PoolPauseNote pool={pool} />
      <div className="grid">
        <Entries title="Running" since="Started" entries={queue.running} total={pool.running} />
        <Entries title="Waiting" since="Since" entries={queue.waiting} total={pool.waiting} />
      </div>
    </>
  );
}

/** Explains why a pool starts no attempts. Renders nothing if it is active. */
function StoppedNotice({ pool }: { pool: PoolOut }) {
  if (!pool.paused && pool.concurrency !== 0 && !pool.held_until) return null;
  return (
    <div className="note warn" role="status" style={{ marginBottom: 16 }}>
      <div>
        {pool.paused && (
          <div>
            <strong>Paused.</strong> No attempt starts until the pool is resumed.
          </div>
        )}
        {pool.concurrency === 0 && (
          <div>
            <strong>Its concurrency is 0.</strong> No attempt starts until it is raised.
          </div>
        )}
        {pool.held_until && (
          <div>
            <strong>Throttled.</strong> A target responded 429 with Retry-After, which ends{" "}
            <RelTime at={pool.held_until} />.
          </div>
        )}
      </div>
    </div>
  );
}

interface EntriesProps {
  title: string;
  since: string;
  entries: readonly PoolEntryOut[];
  total: number;
}

function Entries({ title, since, entries, total }: EntriesProps) {
  const shown = entries.length;
  const count = total > shown ? `first ${shown} of ${total.toLocaleString("en")}` : shown;
  return (
    <Panel title={title} aside={count} flush>
      {shown === 0 ? (
        <div className="blank">No runs are {title.toLowerCase()}.</div>
      ) : (
        <table className="table">
          <thead>
            <tr>
              <th>Run of</th>
              <th className="right">{since}</th>
            </tr>
          </thead>
          <tbody>
            {entries.map((entry) => (
              <tr key={entry.execution_id}>
                <td style={{ overflowWrap: "anywhere" }}>
                  <Link className="name" to={`/executions/${entry.execution_id}`}>
                    {entry.job_name}
                  </Link>
                </td>
                <td className="right nowrap">
                  <RelTime at={entry.since} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Panel>
  );
}
