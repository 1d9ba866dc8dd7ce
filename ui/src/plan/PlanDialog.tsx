import { Modal } from "@mantine/core";
import { useIsMutating } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { APPLY_MUTATION_KEY } from "./Plan";

export interface PlanDialogContent {
  title: string;
  content: ReactNode;
}

/** A dialog for a form that ends in a plan. It cannot be closed while the plan is applied. */
export function PlanDialog({
  dialog,
  onClose,
}: {
  dialog: PlanDialogContent | undefined;
  onClose: () => void;
}) {
  const applying = useIsMutating({ mutationKey: APPLY_MUTATION_KEY }) > 0;
  return (
    <Modal
      opened={dialog !== undefined}
      title={dialog?.title}
      size={720}
      centered={false}
      closeOnClickOutside={false}
      onClose={() => applying || onClose()}
    >
      {dialog?.content}
    </Modal>
  );
}
