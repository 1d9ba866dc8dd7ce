import { Button, Modal, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "../api/client";
import { inputMessageOf } from "../api/problem";
import { useSession } from "../api/session";
import { SIGN_IN_PATH } from "../lib/base";
import { accountOffer } from "./offer";

/** Offers an admin who has signed in with a key an account with the same rights. */
export default function OwnAccount() {
  const { keyId, allNamespaces, namespace } = useSession();
  const [step, setStep] = useState<"offer" | "form" | "closed">("offer");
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
  if (step === "closed") return null;
  return (
    <div className="note" style={{ marginBottom: 14, flexWrap: "wrap", alignItems: "center" }}>
      <div style={{ flex: "1 1 260px" }}>
        You are signed in with a key. With an account, you need only a password on any device.
      </div>
      <Button onClick={() => setStep("form")}>Create your account</Button>
      <Button
        variant="default"
        onClick={() => {
          accountOffer.close(keyId);
          setStep("closed");
        }}
      >
        No, thanks
      </Button>
      <Modal opened={step === "form"} onClose={() => setStep("offer")} title="Create your account">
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
    </div>
  );
}
