import {
  IconAlertTriangle,
  IconBan,
  IconBellOff,
  IconCircleDot,
  IconPlus,
  IconX,
} from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { channelKindsQuery, channelsQuery } from "../alerts/queries";
import { TestButton } from "../alerts/TestButton";
import type { ChannelOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { SkeletonLines } from "../components/Panel";
import { RelTime } from "../components/Time";
import { ALL_TAGS } from "../lib/permissions";
import { capitalize } from "../lib/text";
import { useTitle } from "../lib/useTitle";

export default function Channels() {
  useTitle("Channels");
  const channels = useQuery(channelsQuery());
  const kinds = useQuery(channelKindsQuery());
  const { refusal } = useSession();
  const titles = new Map(kinds.data?.items.map((kind) => [kind.kind, kind.title]));
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Channels</h1>
          <div className="dim">Destinations for alerts.</div>
        </div>
        <div className="actions">
          {channels.data?.items.some(({ kind }) => kind === "slack") && (
            <LinkButton to="/boards" variant="default">
              Slack boards
            </LinkButton>
          )}
          <Guarded reason={refusal("define", ALL_TAGS)}>
            {(disabled) => (
              <LinkButton
                to="/channels/new"
                disabled={disabled}
                leftSection={<IconPlus size={15} aria-hidden="true" />}
              >
                New channel
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      {channels.error && !channels.data ? (
        <ErrorNote error={channels.error} retry={() => void channels.refetch()} />
      ) : (
        <section className="panel" aria-label="Channels">
          {!channels.data ? (
            <SkeletonLines />
          ) : channels.data.items.length === 0 ? (
            <div className="blank">
              No channels yet, so alerts are not delivered. Add Slack, email, PagerDuty or another
              service.
            </div>
          ) : (
            <ul className="entries">
              {channels.data.items.map((channel) => (
                <Row
                  key={channel.name}
                  channel={channel}
                  title={titles.get(channel.kind) ?? channel.kind}
                />
              ))}
            </ul>
          )}
        </section>
      )}
    </>
  );
}

function Row({ channel, title }: { channel: ChannelOut; title: string }) {
  const last = channel.last_delivery;
  const problem = channel.error ?? last?.error;
  return (
    <li className="entry" data-channel={channel.name}>
      <div className="entry-text">
        <Link className="name entry-name" to={`/channels/${encodeURIComponent(channel.name)}`}>
          {channel.name}
        </Link>{" "}
        <span className="dim">· {title}</span>
        <div style={{ display: "flex", gap: "0 12px", flexWrap: "wrap" }}>
          <ChannelState channel={channel} />
          {channel.default && <span className="dim">default channel</span>}
          {last && !problem && (
            <span className="dim">
              {last.telling === "test" ? "last tested" : "last notified"} <RelTime at={last.at} />
            </span>
          )}
        </div>
        {problem && <div className="dim wrap">{problem}</div>}
        {channel.unselected && <div className="dim wrap">{capitalize(channel.unselected)}.</div>}
      </div>
      <div className="entry-actions">
        <TestButton name={channel.name} />
      </div>
    </li>
  );
}

/** Shows a channel's delivery status as a coloured icon and a label. */
export function ChannelState({ channel }: { channel: ChannelOut }) {
  const size = { size: 14, stroke: 2.25, "aria-hidden": true } as const;
  if (channel.error) {
    return (
      <span className="state tone-bad">
        <IconX {...size} /> Delivery failing
      </span>
    );
  }
  if (channel.enabled && channel.last_delivery?.error) {
    return (
      <span className="state tone-warn">
        <IconAlertTriangle {...size} /> Last delivery failed
      </span>
    );
  }
  if (channel.unselected) {
    return (
      <span className="state tone-warn">
        <IconBellOff {...size} /> Receives no alerts
      </span>
    );
  }
  return channel.enabled ? (
    <span className="state tone-good">
      <IconCircleDot {...size} /> Enabled
    </span>
  ) : (
    <span className="state tone-quiet">
      <IconBan {...size} /> Disabled
    </span>
  );
}
