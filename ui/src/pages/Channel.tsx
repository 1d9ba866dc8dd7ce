import { useQuery } from "@tanstack/react-query";
import { Link, useParams } from "react-router";
import { ChannelFields } from "../alerts/ChannelFields";
import { channelResource, newChannel } from "../alerts/channelForm";
import { Deliveries } from "../alerts/Deliveries";
import { channelKindsQuery, channelQuery } from "../alerts/queries";
import { TestButton } from "../alerts/TestButton";
import type { ChannelKindOut, ChannelOut } from "../api/schema";
import { Loading } from "../components/Loading";
import { Panel } from "../components/Panel";
import { useDetail } from "../components/useDetail";
import { DeleteButton, EditResource, InlineForm } from "../forms";
import { withoutAdvice } from "../lib/advice";
import { useTitle } from "../lib/useTitle";
import { RestartAdvice } from "../runners/RestartAdvice";
import { ChannelState } from "./Channels";

export default function Channel() {
  const { ref = "" } = useParams();
  const { data: channel, fallback } = useDetail("channel", channelQuery(ref));
  const kinds = useQuery(channelKindsQuery());
  useTitle(`${ref} · Channel`);
  if (!channel) return fallback;
  if (!kinds.data) return <Loading query={kinds} />;
  return <ChannelView channel={channel} kinds={kinds.data.items} />;
}

function ChannelView({
  channel,
  kinds,
}: {
  channel: ChannelOut;
  kinds: readonly ChannelKindOut[];
}) {
  const kind = kinds.find((kind) => kind.kind === channel.kind) ?? {
    kind: channel.kind,
    title: channel.kind,
    settings: [],
    unavailable: `This server does not support the channel type ${channel.kind}.`,
  };
  return (
    <EditResource
      resource={channelResource(kind)}
      name={channel.name}
      blank={newChannel(kind, [])}
      onSaved={() => {}}
    >
      {(editor) => (
        <>
          <div className="page-head">
            <div className="grow" style={{ minWidth: 240 }}>
              <h1
                style={{ display: "flex", gap: "4px 10px", alignItems: "center", flexWrap: "wrap" }}
              >
                {channel.name}
                <span style={{ fontSize: "0.8125rem" }} role="status">
                  <ChannelState channel={channel} />
                </span>
              </h1>
              <div className="dim">{kind.title}</div>
            </div>
            <div className="actions">
              <DeleteButton editor={editor} />
              <TestButton name={channel.name} save={editor.dirty ? editor.save : undefined} />
            </div>
          </div>
          <div className="grid">
            {channel.error && <Failure channel={channel} />}
            {channel.unselected && <Unselected channel={channel} />}
            <div className="grid cols-2">
              <Panel title="Settings">
                {kind.unavailable ? (
                  <div className="dim">{kind.unavailable}</div>
                ) : (
                  <InlineForm editor={editor}>
                    <ChannelFields kind={kind} editor={editor} />
                  </InlineForm>
                )}
              </Panel>
              <Deliveries channel={channel.name} />
            </div>
          </div>
        </>
      )}
    </EditResource>
  );
}

function Unselected({ channel }: { channel: ChannelOut }) {
  return (
    <div className="note warn" data-testid="unselected">
      <div className="wrap">
        <strong>This channel receives no alerts:</strong> {channel.unselected}.
        <div className="dim">
          {channel.default ? "Name it in a " : "Turn on “Default channel” below, or name it in a "}
          <Link className="link" to="/rules">
            rule
          </Link>
          .
        </div>
      </div>
    </div>
  );
}

function Failure({ channel }: { channel: ChannelOut }) {
  const test = channel.last_delivery?.telling === "test";
  return (
    <div className="note bad">
      <div className="wrap">
        <strong>{test ? "The last test failed." : "Delivery failed."}</strong>{" "}
        {withoutAdvice(channel.error ?? "")}
        <RestartAdvice message={channel.error} />
        <div className="dim">
          {test
            ? "Tests are not retried."
            : "An alert is retried until a day after its incident closes."}
        </div>
      </div>
    </div>
  );
}
