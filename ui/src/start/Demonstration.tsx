import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import { messageOf } from "../api/problem";
import { useSession } from "../api/session";
import { LinkButton } from "../components/LinkButton";

/** What to try in the demonstration, for those who may edit its jobs. */
export function Demonstration() {
  const { refusal, tags, namespace } = useSession();
  const demo = useQuery({
    queryKey: ["demo"],
    queryFn: () => unwrap(api.GET("/api/v1/demo")),
    enabled: namespace === "default" && tags === null && !refusal("define"),
    retry: false,
  }).data;
  const fail = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/demo:fail")),
    onSuccess: ({ job }) =>
      notifications.show({
        title: `${job} fails in a few seconds`,
        message: "The jobs after it will wait until you press Repair.",
      }),
    onError: (error) =>
      notifications.show({
        color: "red",
        title: "Could not make the chain fail",
        message: messageOf(error),
      }),
  });
  if (!demo || demo.jobs.length + demo.monitors.length === 0) return null;
  return (
    <section
      className="note"
      style={{ flexWrap: "wrap", alignItems: "center" }}
      aria-label="Demonstration"
    >
      <div style={{ flex: "1 1 280px" }}>
        The jobs and monitors with the tag <code>demo</code> are examples. To delete them, run{" "}
        <code className="nowrap">tocsin demo remove</code>.
      </div>
      {demo.chain && (
        <Button variant="default" loading={fail.isPending} onClick={() => fail.mutate()}>
          Make a chain fail
        </Button>
      )}
      <LinkButton variant="default" to="/start">
        Add your own
      </LinkButton>
    </section>
  );
}
