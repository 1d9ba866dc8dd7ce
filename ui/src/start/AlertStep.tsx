import { Button } from "@mantine/core";
import { IconSend } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { ChannelFields } from "../alerts/ChannelFields";
import { channelResource, newChannel } from "../alerts/channelForm";
import { channelKindsQuery, channelsQuery, testChannel } from "../alerts/queries";
import { messageOf } from "../api/problem";
import type { ChannelKindOut, ChannelOut } from "../api/schema";
import { useSession } from "../api/session";
import { LinkButton } from "../components/LinkButton";
import { Loading } from "../components/Loading";
import { Panel } from "../components/Panel";
import { EditResource, InlineForm } from "../forms";
import { ALL_TAGS } from "../lib/permissions";
import { Kinds } from "../pages/NewChannel";
import { StepPage, StepStatus } from "./StepPage";
import { destinationOf, useProgress } from "./starts";

/** The last step: sends a test alert, through a new channel if there is none, and shows the result. */
export function AlertStep() {
  const refused = useSession().refusal("define", ALL_TAGS);
  return (
    <StepPage title="Test the alert" intro="Check that you will be notified of a failure.">
      {refused ? (
        <>
          <div className="note">You cannot test channels. {refused}.</div>
          <Finish delivered />
        </>
      ) : (
        <ChannelTest />
      )}
    </StepPage>
  );
}

function ChannelTest() {
  const client = useQueryClient();
  const channels = useQuery(channelsQuery());
  const kinds = useQuery(channelKindsQuery());
  const [adding, setAdding] = useState(false);
  const [newKind, setNewKind] = useState<string>();
  const test = useMutation({
    mutationFn: testChannel,
    onSettled: () => client.invalidateQueries({ queryKey: ["channels"] }),
  });
  if (!channels.data) return <Loading query={channels} />;
  if (!kinds.data) return <Loading query={kinds} />;

  const all = channels.data.items;
  const enabled = all.filter((channel) => channel.enabled);
  const kindNamed = (name?: string) => kinds.data.items.find((kind) => kind.kind === name);
  const tested = all.find((channel) => channel.name === test.variables);
  const failure = test.error ? messageOf(test.error) : test.data?.error;
  const unselected = test.data?.unselected;
  const delivered = test.data?.arrived === true && !unselected;
  // A channel that has failed the test is corrected in place.
  const faulty = test.isPending || delivered ? undefined : tested;
  const kind = kindNamed(faulty?.kind ?? newKind);
  const send = (name: string) => {
    setAdding(false);
    setNewKind(undefined);
    test.mutate(name);
  };
  const add = () => {
    test.reset();
    setNewKind(undefined);
    setAdding(true);
  };

  return (
    <>
      {enabled.length > 0 && (
        <Channels
          channels={enabled}
          sending={test.isPending ? test.variables : undefined}
          onSend={send}
          onAdd={add}
          isNextAction={!test.data && !adding}
        />
      )}
      {delivered && (
        <StepStatus done>
          <strong>Test alert delivered to {test.variables}.</strong> Check that you can see it.{" "}
          {tested?.default
            ? "Real alerts go there too."
            : "It receives only the alerts that name it."}
        </StepStatus>
      )}
      {(failure || unselected) && (
        <div className={failure ? "note bad" : "note warn"} role="alert" data-testid="test-problem">
          <div className="wrap">
            <strong>
              {failure
                ? `The test alert did not reach ${test.variables}:`
                : `The test arrived, but ${test.variables} receives no real alerts:`}
            </strong>{" "}
            {failure || unselected}
          </div>
        </div>
      )}
      {kind ? (
        <ChannelForm
          kind={kind}
          name={faulty?.name}
          taken={all.map((channel) => channel.name)}
          onSaved={send}
          onChangeKind={add}
        />
      ) : (
        (adding || (enabled.length === 0 && test.isIdle)) && (
          <section aria-label="Channel types">
            <h2 className="start-question">Where should alerts go?</h2>
            <Kinds kinds={kinds.data.items} choose={setNewKind} />
          </section>
        )
      )}
      <Finish delivered={delivered} />
    </>
  );
}

function Channels({
  channels,
  sending,
  isNextAction,
  onSend,
  onAdd,
}: {
  channels: readonly ChannelOut[];
  sending: string | undefined;
  isNextAction: boolean;
  onSend: (name: string) => void;
  onAdd: () => void;
}) {
  return (
    <Panel
      title="Your channels"
      flush
      aside={
        <Button variant="default" size="compact-xs" onClick={onAdd}>
          Add a channel
        </Button>
      }
    >
      <ul className="rows">
        {channels.map((channel) => (
          <li key={channel.name} className="start-channel">
            <div className="grow wrap">
              <strong>{channel.name}</strong>
              <div className="dim">
                {channel.default
                  ? "Receives alerts by default"
                  : "Receives only the alerts that name it"}
              </div>
            </div>
            <Button
              variant={isNextAction && channel.default ? "filled" : "default"}
              leftSection={<IconSend size={15} aria-hidden="true" />}
              loading={sending === channel.name}
              aria-label={`Send test alert to ${channel.name}`}
              onClick={() => onSend(channel.name)}
            >
              Send test alert
            </Button>
          </li>
        ))}
      </ul>
    </Panel>
  );
}

/** Creates a channel, or changes the one with this name. */
function ChannelForm({
  kind,
  name,
  taken,
  onSaved,
  onChangeKind,
}: {
  kind: ChannelKindOut;
  name: string | undefined;
  taken: readonly string[];
  onSaved: (name: string) => void;
  onChangeKind: () => void;
}) {
  return (
    <EditResource
      resource={channelResource(kind)}
      name={name}
      variant={kind.kind}
      blank={newChannel(kind, taken)}
      onSaved={(channel) => onSaved(channel.name)}
    >
      {(editor) => (
        <Panel
          title={name ? `Settings of ${name}` : `New channel: ${kind.title}`}
          aside={
            !name && (
              <Button variant="default" size="compact-xs" onClick={onChangeKind}>
                Change type
              </Button>
            )
          }
        >
          <InlineForm
            editor={editor}
            submitLabel={name ? "Save and send test" : "Create and send test"}
          >
            <ChannelFields kind={kind} editor={editor} />
          </InlineForm>
        </Panel>
      )}
    </EditResource>
  );
}

function Finish({ delivered }: { delivered: boolean }) {
  const { to, label } = destinationOf(useProgress().created);
  return (
    <div className="start-actions">
      {delivered ? (
        <LinkButton size="sm" to={to}>
          {label}
        </LinkButton>
      ) : (
        <LinkButton size="sm" variant="subtle" color="gray" to={to}>
          Skip the test
        </LinkButton>
      )}
    </div>
  );
}
