import { Modal } from "@mantine/core";
import { lazy, Suspense, useEffect, useRef, useState } from "react";
import { useLocation } from "react-router";
import { SkeletonLines } from "../components/Panel";
import { describeSelection } from "../lib/text";
import { focusPage, handleWorkRequests, type WorkRequest } from "./dialog";

// The overview offers these actions too, and must stay small.
const RunForm = lazy(() => import("./RunForm"));
const RepairForm = lazy(() => import("./RepairForm"));
const MarkForm = lazy(() => import("./MarkForm"));
const BulkForm = lazy(() => import("./BulkForm"));

function titleOf(request: WorkRequest): string {
  if ("many" in request) return `${request.action === "mark" ? "Mark" : "Repair"} undone work`;
  if (request.action === "run") return `Run ${request.job.name}`;
  if (request.action === "mark") {
    return `Mark runs of ${describeSelection(request.subjects, "job")}`;
  }
  const { jobs } = request;
  return `Repair ${typeof jobs === "function" ? "failed jobs" : describeSelection(jobs, "job")}`;
}

/** The one dialog of all pages. It outlasts the button that opened it. */
export function WorkDialog() {
  const [shown, setShown] = useState<{ request: WorkRequest; key: number }>();
  const [opened, setOpened] = useState(false);
  const opener = useRef<Element>(null);
  const location = useLocation();
  useEffect(() => {
    handleWorkRequests((request) => {
      opener.current = document.activeElement;
      setShown((before) => ({ request, key: (before?.key ?? 0) + 1 }));
      setOpened(true);
    });
  }, []);
  // biome-ignore lint/correctness/useExhaustiveDependencies: following a link closes it
  useEffect(() => setOpened(false), [location.key]);
  useEffect(() => {
    if (!opened && opener.current?.isConnected === false) focusPage();
  }, [opened]);
  const request = shown?.request;
  const close = () => setOpened(false);
  return (
    <Modal opened={opened} onClose={close} title={request && titleOf(request)} size={560}>
      <Suspense key={shown?.key} fallback={<SkeletonLines count={4} />}>
        {request && <WorkForm request={request} onClose={close} />}
      </Suspense>
    </Modal>
  );
}

function WorkForm({ request, onClose }: { request: WorkRequest; onClose: () => void }) {
  if ("many" in request) return <BulkForm action={request.action} onClose={onClose} />;
  if (request.action === "run") return <RunForm request={request} onClose={onClose} />;
  if (request.action === "mark") return <MarkForm request={request} onClose={onClose} />;
  return <RepairForm request={request} onClose={onClose} />;
}
