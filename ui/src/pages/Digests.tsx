import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import type { DigestOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { SkeletonLines } from "../components/Panel";
import { RelTime } from "../components/Time";
import { ALL_TAGS } from "../lib/permissions";
import { useTitle } from "../lib/useTitle";
import { digestsQuery } from "../reliability/queries";

export default function Digests() {
  useTitle("Digests");
  const digests = useQuery(digestsQuery());
  const { refusal } = useSession();
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Digests</h1>
          <div className="dim">
            Send the{" "}
            <Link className="link" to="/reliability">
              reliability summary
            </Link>{" "}
            to a channel every week or month.
          </div>
        </div>
        <div className="actions">
          <Guarded reason={refusal("define", ALL_TAGS)}>
            {(disabled) => (
              <LinkButton
                to="/digests/new"
                disabled={disabled}
                leftSection={<IconPlus size={15} aria-hidden="true" />}
              >
                New digest
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      {digests.error && !digests.data ? (
        <ErrorNote error={digests.error} retry={() => void digests.refetch()} />
      ) : (
        <section className="panel" aria-label="Digests">
          {!digests.data ? (
            <SkeletonLines />
          ) : digests.data.items.length === 0 ? (
            <div className="blank">No digests yet.</div>
          ) : (
            <ul className="entries">
              {digests.data.items.map((digest) => (
                <Row key={digest.name} digest={digest} />
              ))}
            </ul>
          )}
        </section>
      )}
    </>
  );
}

function Row({ digest }: { digest: DigestOut }) {
  return (
    <li className="entry" data-off={digest.enabled ? undefined : ""}>
      <div className="entry-text">
        <Link className="name entry-name" to={`/digests/${encodeURIComponent(digest.name)}`}>
          {digest.name}
        </Link>
        <div className="dim wrap">
          {digest.every === "week" ? "Weekly" : "Monthly"} to {digest.channel}
          {digest.tags.length > 0 && `, tagged ${digest.tags.join(" and ")}`}.{" "}
          {digest.next_at ? (
            <>
              Next <RelTime at={digest.next_at} />.
            </>
          ) : (
            "Disabled."
          )}
        </div>
        {digest.error && <div className="tone-bad wrap">Cannot be delivered: {digest.error}</div>}
      </div>
    </li>
  );
}
