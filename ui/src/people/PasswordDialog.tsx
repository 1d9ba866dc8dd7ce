import { Modal } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useQueryClient } from "@tanstack/react-query";
import { ChangePassword } from "../signIn/passwordForms";

export default function PasswordDialog({ email, onClose }: { email: string; onClose: () => void }) {
  const client = useQueryClient();
  async function onChanged() {
    // The new session has another CSRF token.
    await client.invalidateQueries({ queryKey: ["session"] });
    notifications.show({ message: "Password changed. Your other devices are signed out." });
    onClose();
  }
  return (
    <Modal opened onClose={onClose} title="Your password">
      <ChangePassword email={email} onChanged={onChanged} />
    </Modal>
  );
}
