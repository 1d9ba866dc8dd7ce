import { useQuery } from "@tanstack/react-query";
import { alertingQuery } from "../alerts/queries";

/** The open warnings about jobs or monitors that leave their health as it is. */
export function useWarnings(kind: "job" | "monitor") {
  const { data } = useQuery({ ...alertingQuery(), retry: false, refetchOnMount: false });
  return data?.problems.filter((problem) => problem.component === kind) ?? [];
}

export function useWarningsAbout(kind: "job" | "monitor", name: string) {
  return useWarnings(kind).filter((warning) => warning.name === name);
}
