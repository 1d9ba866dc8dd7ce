import { Button, Stack } from "@mantine/core";
import { messageOf } from "../api/problem";
import { ErrorNote } from "../components/ErrorNote";
import { SIGN_IN_PATH } from "../lib/base";
import { capitalize } from "../lib/text";

/** Explains why an invitation, a reset link or a membership link does not work. */
export function InvalidLink({ error }: { error: Error }) {
  return (
    <Stack gap={12}>
      <ErrorNote error={capitalize(messageOf(error))} />
      <Button component="a" href={SIGN_IN_PATH} variant="default" size="sm">
        Go to sign-in
      </Button>
    </Stack>
  );
}
