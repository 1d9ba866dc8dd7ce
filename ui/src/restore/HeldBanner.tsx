import { Button } from "@mantine/core";
import { IconPlayerPause } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { lazy, Suspense, useState } from "react";
import { api, unwrap } from "../api/client";
import { useSession } from "../api/session";

const ReleaseDialog = lazy(() => import("./ReleaseDialog"));

const HELD_POLL_MS = 5_000;

/** Says on every page that a restored database starts no work, and lets an admin release it. */
export function HeldBanner() {
  const { data: restore } = useQuery({
    queryKey: ["restore"],
    queryFn: () => unwrap(api.GET("/api/v1/restore")),
    // A restore ends all sessions, so a page that is not held needs no second look.
    refetchInterval: ({ state }) => (state.data?.held ? HELD_POLL_MS : false),
  });
  const mayRelease = !useSession().refusal("admin", { allTags: true, allNamespaces: true });
  const [isOpen, setOpen] = useState(false);
  if (!restore?.held) return null;
  return (
    <div className="banner" role="alert">
      <IconPlayerPause size={17} aria-hidden="true" />
      <span>
        {restore.drill ? "This is a drill with a backup." : "Tocsin was restored from a backup."} It
        is held: no job runs, and no alert is sent.
        {!mayRelease && " An admin of all namespaces can release it."}
      </span>
      {mayRelease && (
        <Button variant="default" size="compact-sm" onClick={() => setOpen(true)}>
          Review and release…
        </Button>
      )}
      <Suspense fallback={null}>
        {isOpen && <ReleaseDialog onClose={() => setOpen(false)} />}
      </Suspense>
    </div>
  );
}
