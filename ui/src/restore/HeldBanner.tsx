import { Button } from "@mantine/core";
import { IconPlayerPause } from "@tabler/icons-react";
import { lazy, Suspense, useState } from "react";
import { useSession } from "../api/session";
import { useRestore } from "./useRestore";

const ReleaseDialog = lazy(() => import("./ReleaseDialog"));

/** Says on every page that a restored database starts no work, and lets an admin release it. */
export function HeldBanner() {
  const restore = useRestore();
  const mayRelease = !useSession().refusal("admin", { allTags: true, allNamespaces: true });
  const [isOpen, setOpen] = useState(false);
  if (!restore?.held) return null;
  return (
    <div className="banner" role="alert">
      <IconPlayerPause size={17} aria-hidden="true" />
      <span>
        {restore.drill ? "This is a drill with a backup." : "Tocsin was restored from a backup."} It
        is held: no job runs, and no alert is sent.
        {!(mayRelease || restore.drill) && " An admin of all namespaces can release it."}
      </span>
      {mayRelease && (
        <Button variant="default" size="compact-sm" onClick={() => setOpen(true)}>
          {restore.drill ? "Review…" : "Review and release…"}
        </Button>
      )}
      <Suspense fallback={null}>
        {isOpen && <ReleaseDialog onClose={() => setOpen(false)} />}
      </Suspense>
    </div>
  );
}
