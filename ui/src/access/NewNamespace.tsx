import { Button, Modal, Text, TextInput } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { useState } from "react";
import { useSession } from "../api/session";
import { isNamespace, switchNamespace } from "../lib/namespace";

/** A button that opens a new namespace. A namespace exists only once it has a resource. */
export function NewNamespace() {
  const { refusal, namespaces } = useSession();
  const [opened, { open, close }] = useDisclosure();
  const [text, setText] = useState("");
  if (refusal("define", { allNamespaces: true }) !== null) return null;
  const isAdmin = refusal("admin") === null;
  const name = text.trim();
  const error = namespaces.includes(name)
    ? "This namespace already exists."
    : name &&
      !isNamespace(name) &&
      "Use up to 63 of a-z, 0-9, dot, dash or underscore, beginning with a letter or digit.";
  return (
    <>
      <Button variant="default" onClick={open}>
        New namespace
      </Button>
      <Modal opened={opened} onClose={close} title="New namespace">
        <form
          className="grid"
          onSubmit={(event) => {
            event.preventDefault();
            switchNamespace(name, isAdmin ? "/keys?new=1" : "/");
          }}
        >
          <Text size="sm">
            A namespace holds one team's resources. Next, you create its first{" "}
            {isAdmin ? "key" : "job or monitor"}, which creates the namespace.
          </Text>
          <TextInput
            label="Name"
            placeholder="payments"
            data-autofocus
            spellCheck={false}
            autoCapitalize="none"
            autoComplete="off"
            value={text}
            error={error}
            onChange={(event) => setText(event.currentTarget.value)}
          />
          <Button type="submit" disabled={!name || Boolean(error)}>
            Continue
          </Button>
        </form>
      </Modal>
    </>
  );
}
