import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "react-router";
import { ChannelFields } from "../alerts/ChannelFields";
import { channelResource, describeChannelKind, newChannel } from "../alerts/channelForm";
import { channelKindsQuery, channelsQuery } from "../alerts/queries";
import { useSendTest } from "../alerts/TestButton";
import type { ChannelKindOut } from "../api/schema";
import { Loading } from "../components/Loading";
import { Panel } from "../components/Panel";
import { EditResource, InlineForm } from "../forms";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";

/** Creates a channel in two steps: the user chooses its kind, and then enters its settings. */
export default function NewChannel() {
  useTitle("New channel");
  const [params, change] = useUrlState();
  const kinds = useQuery(channelKindsQuery());
  const kind = kinds.data?.items.find((kind) => kind.kind === params.get("kind"));
  return (
    <>
      <div className="page-head">
        <div>
          <h1>{kind ? `New channel: ${kind.title}` : "New channel"}</h1>
          {!kind && <div className="dim">Choose where to send alerts.</div>}
        </div>
        {kind && (
          <div className="actions">
            <Button variant="default" onClick={() => change({ kind: null })}>
              Change type
            </Button>
          </div>
        )}
      </div>
      {!kinds.data ? (
        <Loading query={kinds} />
      ) : kind ? (
        <Form key={kind.kind} kind={kind} />
      ) : (
        <Kinds kinds={kinds.data.items} choose={(name) => change({ kind: name })} />
      )}
    </>
  );
}

export function Kinds({
  kinds,
  choose,
}: {
  kinds: readonly ChannelKindOut[];
  choose: (kind: string) => void;
}) {
  return (
    <ul className="kinds">
      {kinds.map((kind) => (
        <li key={kind.kind}>
          <button
            type="button"
            className="panel kind"
            disabled={kind.unavailable !== null}
            onClick={() => choose(kind.kind)}
          >
            <strong>{kind.title}</strong>
            <span className="dim">{kind.unavailable ?? describeChannelKind(kind.kind)}</span>
          </button>
        </li>
      ))}
    </ul>
  );
}

function Form({ kind }: { kind: ChannelKindOut }) {
  const navigate = useNavigate();
  const channels = useQuery(channelsQuery());
  const send = useSendTest();
  if (!channels.data) return <Loading query={channels} />;
  const taken = channels.data.items.map((channel) => channel.name);
  return (
    <EditResource
      resource={channelResource(kind)}
      name={undefined}
      variant={kind.kind}
      blank={newChannel(kind, taken)}
      onSaved={({ name }) => {
        send.mutate(name);
        void navigate(`/channels/${encodeURIComponent(name)}`);
      }}
    >
      {(editor) => (
        <div style={{ maxWidth: 620 }}>
          <Panel title="Settings">
            <InlineForm editor={editor} submitLabel="Create and send test">
              <ChannelFields kind={kind} editor={editor} />
            </InlineForm>
          </Panel>
        </div>
      )}
    </EditResource>
  );
}
