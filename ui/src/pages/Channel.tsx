import { Button, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { useNavigate, useParams } from "react-router";
import { ChannelForm } from "../alerts/ChannelForm";
import { Deliveries } from "../alerts/Deliveries";
import { channelChanges, channelKindsQuery, channelQuery } from "../alerts/queries";
import { TestButton } from "../alerts/TestButton";
import { ApiError, messageOf } from "../api/problem";
import type { ChannelKindOut, ChannelOut } from "../api/schema";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { Lines, Panel } from "../components/Panel";
import { Problem } from "../components/Problem";
import { useTitle } from "../lib/useTitle";
import { ChannelState } from "./Channels";
import { NotFound } from "./NotFound";

export default function Channel() {
  const { ref = "" } = useParams();
  const channel = useQuery(channelQuery(ref));
  const kinds = useQuery(channelKindsQuery());
  useTitle(`${ref} · Channel`);
  const error = channel.error ?? kinds.error;
  if (error && !(channel.data && kinds.data)) {
    return error instanceof ApiError && error.status === 404 ? (
      <NotFound what="channel" why={error.message} />
    ) : (
      <Problem error={error} retry={() => void Promise.all([channel.refetch(), kinds.refetch()])} />
    );
  }
  if (!channel.data || !kinds.data) {
    return (
      <section className="panel">
        <Lines count={8} />
      </section>
    );
  }
  const kind = kinds.data.items.find((one) => one.kind === channel.data.kind);
  return <Found key={ref} channel={channel.data} kind={kind} />;
}

function Found({ channel, kind }: { channel: ChannelOut; kind: ChannelKindOut | undefined }) {
  const [changed, setChanged] = useState(false);
  return (
    <>
      <div className="page-head">
        <div className="grow" style={{ minWidth: 240 }}>
          <h1 style={{ display: "flex", gap: "4px 10px", alignItems: "center", flexWrap: "wrap" }}>
            {channel.name}
            <span style={{ fontSize: "0.8125rem" }} role="status">
              <ChannelState channel={channel} />
            </span>
          </h1>
          <div className="dim">{kind?.title ?? channel.kind}</div>
        </div>
        <div className="actions">
          <Remove channel={channel} />
          <TestButton name={channel.name} unsaved={changed} />
        </div>
      </div>
      <div className="grid">
        {channel.error && (
          <div className="note bad">
            <div>
              <strong>A message could not be delivered.</strong> {channel.error}{" "}
              <span className="dim">Tocsin retries for a day.</span>
            </div>
          </div>
        )}
        <div className="grid cols-2">
          <Panel title="Settings">
            {kind ? (
              <ChannelForm
                kind={kind}
                channel={channel}
                onChanged={setChanged}
                onSaved={() => notifications.show({ message: "Saved" })}
              />
            ) : (
              <div className="dim">This server does not know the kind {channel.kind}.</div>
            )}
          </Panel>
          <Deliveries channel={channel.name} />
        </div>
      </div>
    </>
  );
}

function Remove({ channel }: { channel: ChannelOut }) {
  const client = useQueryClient();
  const navigate = useNavigate();
  const { refusal } = useSession();
  const remove = useMutation({
    mutationFn: () => channelChanges.remove(channel.name),
    onSuccess: async () => {
      await navigate("/channels");
      void client.invalidateQueries({ queryKey: ["channels"] });
    },
    onError: (error) =>
      notifications.show({ color: "red", title: "Not deleted", message: messageOf(error) }),
  });
  return (
    <Guarded reason={refusal("editor")}>
      {(disabled) => (
        <Button
          variant="default"
          c={disabled ? undefined : "var(--bad)"}
          disabled={disabled}
          loading={remove.isPending}
          onClick={() =>
            modals.openConfirmModal({
              title: `Delete ${channel.name}?`,
              children: (
                <Text size="sm">
                  Its credentials and history are deleted too. Alerts with no other channel will
                  reach nobody. This cannot be undone.
                </Text>
              ),
              labels: { confirm: "Delete", cancel: "Keep" },
              confirmProps: { color: "red.8" },
              onConfirm: () => remove.mutate(),
            })
          }
        >
          Delete
        </Button>
      )}
    </Guarded>
  );
}
