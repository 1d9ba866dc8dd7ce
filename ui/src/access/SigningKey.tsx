import { Button, Modal, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "../api/client";
import { ApiError } from "../api/problem";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { Panel, SkeletonLines } from "../components/Panel";
import { RelTime } from "../components/Time";
import { DurationInput } from "../forms/DurationInput";
import { errorsAt } from "../lib/fields";
import { ALL_TAGS } from "../lib/permissions";
import { OneTimeSecretDialog } from "./OneTimeSecretDialog";

/** The key that signs the namespace's calls: its status, and how to reveal or rotate it. */
export function SigningKey() {
  const refused = useSession().refusal("admin", ALL_TAGS);
  const [secret, setSecret] = useState<string>();
  const [rotating, setRotating] = useState(false);
  const { data, error, refetch } = useQuery({
    queryKey: ["signing"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/signing", { signal })),
  });
  const reveal = useMutation({
    mutationFn: async () => setSecret((await unwrap(api.POST("/api/v1/signing:reveal"))).secret),
    onSettled: () => refetch(),
  });
  return (
    <Panel title="Signing key">
      {error ? (
        <ErrorNote error={error} retry={() => void refetch()} />
      ) : !data ? (
        <SkeletonLines count={2} />
      ) : (
        <div className="grid">
          <div>
            Receivers use this key to verify the <code>webhook-signature</code> header of calls.
            <div className="dim">
              {data.updated_at === data.created_at ? "Created" : "Rotated"}{" "}
              <RelTime at={data.updated_at} />.{" "}
              {data.shown
                ? "Already revealed; rotate it to get a new value."
                : "It can be revealed once."}
              {data.previous_until && (
                <>
                  {" "}
                  The previous key expires <RelTime at={data.previous_until} />.
                </>
              )}
            </div>
          </div>
          {reveal.error && <ErrorNote error={reveal.error} />}
          <div className="pair">
            {!data.shown && (
              <Guarded reason={refused}>
                {(disabled) => (
                  <Button
                    variant="default"
                    disabled={disabled}
                    loading={reveal.isPending}
                    onClick={() => reveal.mutate()}
                  >
                    Reveal key
                  </Button>
                )}
              </Guarded>
            )}
            <Guarded reason={refused}>
              {(disabled) => (
                <Button variant="default" disabled={disabled} onClick={() => setRotating(true)}>
                  Rotate key
                </Button>
              )}
            </Guarded>
          </div>
        </div>
      )}
      <Modal opened={rotating} onClose={() => setRotating(false)} title="Rotate the signing key?">
        <RotationForm
          onRotated={(value) => {
            setRotating(false);
            setSecret(value);
            void refetch();
          }}
        />
      </Modal>
      <OneTimeSecretDialog
        title="Signing key"
        secret={secret}
        onClose={() => setSecret(undefined)}
      />
    </Panel>
  );
}

function RotationForm({ onRotated }: { onRotated: (secret: string) => void }) {
  const [overlap, setOverlap] = useState("24h");
  const rotate = useMutation({
    mutationFn: async () => {
      const body = { overlap: overlap.trim() };
      onRotated((await unwrap(api.POST("/api/v1/signing:rotate", { body }))).secret);
    },
  });
  const invalid = errorsAt(rotate.error instanceof ApiError ? rotate.error.fields : [], "overlap");
  return (
    <form
      className="grid"
      onSubmit={(event) => {
        event.preventDefault();
        rotate.mutate();
      }}
    >
      <Text size="sm">
        During the overlap, calls are signed with both keys. Update your receivers before it ends.
      </Text>
      <DurationInput
        label="Overlap"
        description="Up to 30d. Use 0s if the key has leaked."
        data-autofocus
        value={overlap}
        error={invalid}
        onChange={(event) => setOverlap(event.currentTarget.value)}
      />
      {rotate.error && !invalid && <ErrorNote error={rotate.error} />}
      <Button type="submit" color="red.8" loading={rotate.isPending}>
        Rotate
      </Button>
    </form>
  );
}
