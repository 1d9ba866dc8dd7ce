import { Button, Modal, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { Code } from "../components/Code";

/** A dialog with a secret that the server returns only once. */
export function OneTimeSecretDialog({
  title,
  secret,
  onClose,
  label = "Key value",
  children = "Copy the key now. It will not be shown again.",
}: {
  title: string;
  secret: string | undefined;
  onClose: () => void;
  label?: string;
  children?: ReactNode;
}) {
  return (
    <Modal
      opened={secret !== undefined}
      onClose={onClose}
      closeOnClickOutside={false}
      title={title}
    >
      <Text size="sm" mb={10}>
        {children}
      </Text>
      <Code text={secret ?? ""} wrap label={label} />
      <Button mt={14} fullWidth onClick={onClose}>
        Done
      </Button>
    </Modal>
  );
}
