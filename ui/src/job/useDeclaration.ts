import { skipToken, useQuery } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { JobOut } from "../api/schema";

/** Why a job cannot be edited here, if a program declares it with `@scheduled`. */
export function useDeclaration(job: JobOut | null): string | null {
  const [program, name] = job?.target.function?.split("/") ?? [];
  const { data } = useQuery({
    queryKey: ["program", program],
    queryFn:
      job && job.name === name
        ? () =>
            unwrap(
              api.GET("/api/v1/owners/{name}", {
                params: { path: { name: `program.${program}` } },
              }),
            )
        : skipToken,
    retry: false,
  });
  return job && data?.owns.jobs?.[job.name] === job.id
    ? `Change it in the code of the program “${program}”, whose next start would undo an edit here.`
    : null;
}
