import { IconCheck, IconX } from "@tabler/icons-react";
import { useInfiniteQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import type { DeliveryOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { NextPage } from "../components/LoadMore";
import { Panel, SkeletonLines } from "../components/Panel";
import { ClockTime } from "../components/Time";
import { withoutAdvice } from "../lib/advice";
import { notificationTypeLabel } from "./format";
import { deliveriesQuery } from "./queries";

/** The delivery history of a channel, newest first. */
export function Deliveries({ channel }: { channel: string }) {
  const history = useInfiniteQuery(deliveriesQuery(channel));
  const items = history.data?.pages.flatMap((page) => page.items) ?? [];
  return (
    <Panel title="History" flush>
      {history.error && !history.data ? (
        <ErrorNote error={history.error} retry={() => void history.refetch()} />
      ) : !history.data ? (
        <SkeletonLines />
      ) : items.length === 0 ? (
        <div className="blank">No messages yet.</div>
      ) : (
        <ul className="rows event-rows">
          {items.map((delivery) => (
            <DeliveryRow key={delivery.id} delivery={delivery} />
          ))}
        </ul>
      )}
      <NextPage list={history} />
    </Panel>
  );
}

function DeliveryRow({ delivery }: { delivery: DeliveryOut }) {
  return (
    <li data-telling={delivery.telling}>
      <DeliveryStatusIcon error={delivery.error} />
      <div className="grow">
        {notificationTypeLabel(delivery.telling)}
        {delivery.incident !== null && (
          <>
            {" "}
            <Link className="link" to={`/incidents/${delivery.incident}`}>
              incident {delivery.incident}
            </Link>
          </>
        )}
        {delivery.error && <div className="dim wrap">{withoutAdvice(delivery.error)}</div>}
      </div>
      <span className="end">
        <ClockTime at={delivery.at} />
      </span>
    </li>
  );
}

/** An icon for the result of a delivery, with a label for screen readers. */
export function DeliveryStatusIcon({ error }: { error: string | null }) {
  const size = { size: 14, stroke: 2.25, "aria-hidden": true } as const;
  const label = error === null ? "Delivered" : "Not delivered";
  return (
    <span
      className={`state tone-${error === null ? "good" : "bad"}`}
      role="img"
      aria-label={label}
      data-tip={label}
    >
      {error === null ? <IconCheck {...size} /> : <IconX {...size} />}
    </span>
  );
}
