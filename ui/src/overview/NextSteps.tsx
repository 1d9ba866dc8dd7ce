import { Button } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery } from "@tanstack/react-query";
import { lazy, Suspense, useState } from "react";
import { NO_CHANNEL } from "../alerts/DeliveryWarning";
import { api, unwrap } from "../api/client";
import { useSession } from "../api/session";
import { LinkButton } from "../components/LinkButton";
import { Panel } from "../components/Panel";
import { showFailure } from "../components/Toasts";
import { ALL_TAGS } from "../lib/permissions";
import { accountOffer } from "../people/offer";

const OwnAccount = lazy(() => import("../people/OwnAccount"));

/** What a new installation still lacks, and what to try in the demonstration. */
export function NextSteps({ lacksChannel }: { lacksChannel: boolean }) {
  const { refusal, tags, namespace, keyId } = useSession();
  const [offersAccount, setOffersAccount] = useState(() => accountOffer.isOpen(keyId));
  const demo = useQuery({
    queryKey: ["demo"],
    queryFn: () => unwrap(api.GET("/api/v1/demo")),
    enabled: namespace === "default" && tags === null && !refusal("define"),
    retry: false,
  }).data;
  const hasDemo = demo !== undefined && demo.jobs.length + demo.monitors.length > 0;
  const needsChannel = lacksChannel && !refusal("define", ALL_TAGS);
  if (!(hasDemo || needsChannel || offersAccount)) return null;
  return (
    <Panel title="Next steps" flush>
      <ul className="next-steps">
        {hasDemo && <Demonstration hasChain={Boolean(demo.chain)} />}
        {needsChannel && (
          <li>
            <div>
              <strong className="tone-warn">{NO_CHANNEL}</strong> No channel is enabled.
            </div>
            <LinkButton variant="default" to="/channels/new">
              Add a channel
            </LinkButton>
          </li>
        )}
        <Suspense fallback={null}>
          {offersAccount && <OwnAccount onDeclined={() => setOffersAccount(false)} />}
        </Suspense>
      </ul>
    </Panel>
  );
}

function Demonstration({ hasChain }: { hasChain: boolean }) {
  const fail = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/demo:fail")),
    onSuccess: ({ job }) =>
      notifications.show({
        title: `${job} fails in a few seconds`,
        message: "The jobs after it will wait until you press Repair.",
      }),
    onError: (error) => showFailure("Could not make the chain fail", error),
  });
  return (
    <li>
      <div>
        The jobs and monitors with the tag <code>demo</code> are examples. To delete them, run{" "}
        <code className="nowrap">tocsin demo remove</code>.
      </div>
      {hasChain && (
        <Button variant="default" loading={fail.isPending} onClick={() => fail.mutate()}>
          Make a chain fail
        </Button>
      )}
      <LinkButton variant="default" to="/start">
        Add your own
      </LinkButton>
    </li>
  );
}
