import { skipToken, useQuery } from "@tanstack/react-query";
import { fetchJson } from "../api/client";
import type { JobOut, OwnerOut } from "../api/schema";

/** Why a job cannot be edited here, if a program declares it with `@scheduled`. */
export function useDeclaration(job: JobOut | null): string | null {
  const [program, name] = job?.target.function?.split("/") ?? [];
  const { data } = useQuery({
    queryKey: ["program", program],
    queryFn:
      job && job.name === name
        ? () => fetchJson<OwnerOut>("GET", `/api/v1/owners/program.${program}`)
        : skipToken,
    retry: false,
  });
  return job && data?.owns.jobs?.[job.name] === job.id
    ? `Change it in the code of the program “${program}”, whose next start would undo an edit here.`
    : null;
}
