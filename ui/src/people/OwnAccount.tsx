import { Button, Modal, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "../api/client";
import { inputMessageOf } from "../api/problem";
import { useSession } from "../api/session";
import { SIGN_IN_PATH } from "../lib/base";
import { accountOffer } from "./offer";

/** Offers an admin who has signed in with a key an account with the same rights. */
export default function OwnAccount({ onDeclined }: { onDeclined: () => void }) {
  const { keyId, allNamespaces, namespace } = useSession();
  const [isAsking, setAsking] = useState(false);
  const [email, setEmail] = useState("");
  const invite = useMutation({
    mutationFn: () =>
      unwrap(
        api.POST("/api/v1/people", {
          body: { email, role: "admin", namespaces: [allNamespaces ? "*" : namespace] },
        }),
      ),
    onSuccess: ({ link }) => {
      accountOffer.close(keyId);
      location.assign(SIGN_IN_PATH + new URL(link).hash);
    },
  });
  return (
    <li>
      <div>
        You are signed in with a key. With an account, you need only a password on any device.
      </div>
      <Button variant="default" onClick={() => setAsking(true)}>
        Create your account
      </Button>
      <Button
        variant="default"
        onClick={() => {
          accountOffer.close(keyId);
          onDeclined();
        }}
      >
        No, thanks
      </Button>
      <Modal opened={isAsking} onClose={() => setAsking(false)} title="Create your account">
        <form
          onSubmit={(event) => {
            event.preventDefault();
            invite.mutate();
          }}
        >
          <TextInput
            label="Email"
            description="You choose a password next. Your key stays valid."
            type="email"
            autoComplete="username"
            required
            data-autofocus
            value={email}
            error={invite.error && inputMessageOf(invite.error)}
            onChange={(event) => setEmail(event.currentTarget.value)}
          />
          <Button type="submit" fullWidth mt={14} size="sm" loading={invite.isPending}>
            Continue
          </Button>
        </form>
      </Modal>
    </li>
  );
}
