import { Button, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { ScrollX } from "../components/ScrollX";
import { RelTime } from "../components/Time";
import { showFailure } from "../components/Toasts";

/** Lists the sessions of people. Renders nothing if there are none or access is denied. */
export function UserSessions() {
  const { data, refetch } = useQuery({
    queryKey: ["user-sessions"],
    queryFn: ({ signal }) => unwrap(api.GET("/api/v1/sessions", { signal })),
    refetchInterval: (query) => (query.state.data ? 10_000 : false),
  });
  const end = useMutation({
    mutationFn: (user: string) => unwrap(api.POST("/api/v1/sessions:end", { body: { user } })),
    onSuccess: ({ keys }) =>
      notifications.show({
        title: "Sessions ended",
        message:
          keys.length > 0
            ? `The keys that this user created stay valid: ${keys.map((key) => key.name).join(", ")}.`
            : "This user has created no active keys.",
      }),
    onError: (error) => showFailure("Action failed", error),
    onSettled: () => refetch(),
  });
  if (!data?.items.length) return null;

  const confirm = (user: string, subject: string) =>
    modals.openConfirmModal({
      title: `End all sessions of ${user}?`,
      children: <Text size="sm">They can sign in again.</Text>,
      labels: { confirm: "End sessions", cancel: "Cancel" },
      confirmProps: { color: "red.8" },
      onConfirm: () => end.mutate(subject),
    });

  return (
    <>
      <Text component="h2" fw={600} mt={28} mb={10}>
        Signed-in users
      </Text>
      <ScrollX panel label="Signed-in users">
        <table className="table stacked">
          <thead>
            <tr>
              <th>User</th>
              <th>Address</th>
              <th>Signed in</th>
              <th>Expires</th>
              <th>
                <span className="sr-only">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {data.items.map((session) => (
              <tr key={session.subject + session.created_at}>
                <td style={{ fontWeight: 550 }}>{session.user}</td>
                <td data-label="Address" className="mono">
                  {session.address}
                </td>
                <td data-label="Signed in">
                  <RelTime at={session.created_at} />
                </td>
                <td data-label="Expires">
                  <RelTime at={session.expires_at} />
                </td>
                <td className="right nowrap">
                  <Button
                    variant="subtle"
                    color="gray"
                    c="var(--bad)"
                    size="compact-xs"
                    onClick={() => confirm(session.user, session.subject)}
                  >
                    End sessions
                  </Button>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </ScrollX>
    </>
  );
}
