import { IconCircleCheck, IconHourglass } from "@tabler/icons-react";
import type { ReactNode } from "react";
import { useTitle } from "../lib/useTitle";

/** The heading and the column of one step. */
export function StepPage({
  title,
  intro,
  children,
}: {
  title: string;
  intro: string;
  children: ReactNode;
}) {
  useTitle(title);
  return (
    <>
      <div className="page-head">
        <div>
          <h1>{title}</h1>
          <div className="dim">{intro}</div>
        </div>
      </div>
      <div className="grid start-step">{children}</div>
    </>
  );
}

/** Whether what a step waits for has happened. */
export function StepStatus({ done, children }: { done: boolean; children: ReactNode }) {
  const Icon = done ? IconCircleCheck : IconHourglass;
  return (
    <div className={done ? "note good" : "note"} role="status" data-testid="step-status">
      <Icon size={18} className={done ? "tone-good" : "dim"} aria-hidden="true" />
      <div className="grow wrap">{children}</div>
    </div>
  );
}
