import { Button, Modal } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { LimitForm } from "../access/LimitForm";
import { api, unwrap } from "../api/client";
import type { LimitOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { SkeletonLines } from "../components/Panel";
import { ScrollX } from "../components/ScrollX";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";

export default function Limits() {
  useTitle("Limits");
  const limits = useQuery({
    queryKey: ["limits"],
    queryFn: () => unwrap(api.GET("/api/v1/limits")),
  });
  const refused = useSession().refusal("admin", { allTags: true, allNamespaces: true });
  const [params, change] = useUrlState();
  const editing = params.get("edit") ?? undefined;
  const isOpen = editing !== undefined || params.has("new");
  const close = () => change({ edit: null, new: null });
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Limits</h1>
          <div className="dim">Checked when a job is saved. Existing jobs keep running.</div>
        </div>
        <div className="actions">
          <Guarded reason={refused}>
            {(disabled) => (
              <Button
                leftSection={<IconPlus size={15} aria-hidden="true" />}
                disabled={disabled}
                onClick={() => change({ new: "1" })}
              >
                New limit
              </Button>
            )}
          </Guarded>
        </div>
      </div>
      {limits.error ? (
        <ErrorNote error={limits.error} retry={() => void limits.refetch()} />
      ) : (
        <ScrollX panel label="Limits">
          {!limits.data ? (
            <SkeletonLines />
          ) : limits.data.items.length === 0 ? (
            <div className="blank">
              No limits yet. They keep one namespace from using up the installation.
            </div>
          ) : (
            <table className="table stacked">
              <thead>
                <tr>
                  <th>Namespace</th>
                  <th>Jobs</th>
                  <th>Shortest interval</th>
                  <th>
                    <span className="sr-only">Actions</span>
                  </th>
                </tr>
              </thead>
              <tbody>
                {limits.data.items.map((limit) => (
                  <tr key={limit.name}>
                    <td className="mono">{limit.name}</td>
                    <td data-label="Jobs">
                      <JobCount limit={limit} />
                    </td>
                    <td data-label="Shortest interval">
                      {limit.min_interval ?? <span className="dim">No limit</span>}
                    </td>
                    <td className="right">
                      {refused === null && (
                        <Button
                          variant="subtle"
                          color="gray"
                          size="compact-xs"
                          onClick={() => change({ edit: limit.name })}
                        >
                          Edit
                        </Button>
                      )}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          )}
        </ScrollX>
      )}
      <Modal opened={isOpen} onClose={close} title={editing ? `Limits of ${editing}` : "New limit"}>
        {isOpen && <LimitForm name={editing} onDone={close} />}
      </Modal>
    </>
  );
}

function JobCount({ limit: { jobs, max_jobs } }: { limit: LimitOut }) {
  const used = jobs.toLocaleString("en");
  if (max_jobs === null) return `${used}, no limit`;
  const text = `${used} of ${max_jobs.toLocaleString("en")}`;
  return jobs < max_jobs ? text : <span style={{ color: "var(--bad)" }}>{text}, full</span>;
}
