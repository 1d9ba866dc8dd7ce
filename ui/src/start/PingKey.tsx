import { Button } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";

/** Creates a key of a given name that can only report runs. Its secret is lost with the page. */
export function usePingKey() {
  const { namespace } = useSession();
  return useMutation({
    mutationFn: (name: string) =>
      unwrap(
        api.POST("/api/v1/keys", {
          body: { name, role: "operator", actions: ["ping"], namespace },
        }),
      ),
  });
}

/** The button that creates the key, and why that failed. */
export function CreateKey({
  creation,
  onClick,
}: {
  creation: ReturnType<typeof usePingKey>;
  /** Without it, the button submits its form. */
  onClick?: () => void;
}) {
  const { refusal } = useSession();
  return (
    <div className="start-actions" style={{ marginTop: 10 }}>
      <Guarded reason={refusal("admin")}>
        {(disabled) => (
          <Button type="submit" disabled={disabled} loading={creation.isPending} onClick={onClick}>
            Create a key
          </Button>
        )}
      </Guarded>
      {creation.error && <ErrorNote error={creation.error} />}
    </div>
  );
}
