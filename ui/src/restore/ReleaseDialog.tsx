import { Button, Modal } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";
import type { CredentialKind, ReleaseOut } from "../api/schema";
import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { ClockTime } from "../components/Time";
import { DEFAULT_NAMESPACE } from "../lib/namespace";

const PATH = "/api/v1/restore/release";
const MAX_SHOWN = 50;
const MAX_UPCOMING = 20;

const KINDS: Record<CredentialKind, string> = {
  person: "People",
  key: "Keys",
  runner: "Runners",
  enrolment_token: "Enrolment tokens",
  trigger_url: "Trigger URLs",
  session: "Sessions",
  link: "Links",
};

/** Shows what the release of a restored database will do, and releases it. */
export default function ReleaseDialog({ onClose }: { onClose: () => void }) {
  const client = useQueryClient();
  const preview = useQuery({
    queryKey: ["release"],
    queryFn: () => unwrap(api.GET(PATH)),
    gcTime: 0,
  });
  const release = useMutation({
    mutationFn: () => unwrap(api.POST(PATH)),
    onSuccess: () => {
      onClose();
      return client.invalidateQueries({ predicate: ({ queryKey }) => queryKey[0] !== "release" });
    },
  });
  const error = preview.error ?? release.error;
  return (
    <Modal opened onClose={onClose} title="Release the restored database" size="lg">
      <div className="grid" style={{ gap: 14 }}>
        {preview.data ? <Preview preview={preview.data} /> : !error && <SkeletonLines />}
        {error && <ErrorNote error={error} />}
        <div className="toolbar" style={{ justifyContent: "flex-end" }}>
          <Button variant="default" onClick={onClose}>
            Keep it held
          </Button>
          <Button
            disabled={!preview.data || preview.data.restore.drill}
            loading={release.isPending}
            onClick={() => release.mutate()}
          >
            Release
          </Button>
        </div>
      </div>
    </Modal>
  );
}

function Preview({ preview }: { preview: ReleaseOut }) {
  const { restore, jobs, credentials, notice, upcoming } = preview;
  const ofKind = (kind: string) => credentials.filter((found) => found.kind === kind).map(nameOf);
  return (
    <>
      <div>
        Everything from <ClockTime at={restore.backup_at ?? ""} /> to{" "}
        <ClockTime at={restore.restored_at ?? ""} /> is lost.
      </div>
      {notice && <div className="note warn">{notice}</div>}
      {upcoming?.length > 0 && <Upcoming jobs={upcoming} />}
      <Section
        title="This work may have been done. It will not run, and is listed as Check"
        names={jobs
          .filter((job) => job.check)
          .map((job) => `${nameOf(job)} (${job.check.toLocaleString("en")})`)}
      />
      <Section
        title="These jobs catch up as after an outage, and may repeat a run"
        names={jobs.filter((job) => !job.check && !job.backfill).map(nameOf)}
      />
      <Section
        title="The backfills of these jobs wait until you resume or cancel them"
        names={jobs.filter((job) => job.backfill).map(nameOf)}
      />
      <Section
        title="The senders of these jobs must send again what they delivered in the lost time"
        names={ofKind("trigger_url")}
      />
      {credentials.length > 0 && (
        <div>
          <b>These have access. Remove those that you had removed after the backup</b>
          {Object.entries(KINDS)
            .filter(([kind]) => ofKind(kind).length > 0)
            .map(([kind, label]) => (
              <div key={kind} className="wrap">
                <span className="dim">{label}:</span> {join(ofKind(kind))}
              </div>
            ))}
        </div>
      )}
      <div className="note warn">
        {restore.drill
          ? "This is a drill, which cannot be released."
          : "Make sure that the original has stopped, or both will run the jobs."}
      </div>
    </>
  );
}

function Upcoming({ jobs }: { jobs: ReleaseOut["upcoming"] }) {
  return (
    <div>
      <b>
        These runs of protected and one-off jobs are due in the next 24 hours. Stop any that you had
        cancelled
      </b>
      {jobs.slice(0, MAX_UPCOMING).map((job) => (
        <div key={nameOf(job)} className="wrap">
          {nameOf(job)}{" "}
          <span className="dim">
            <ClockTime at={job.first} />
            {job.runs > 1 && `, and ${(job.runs - 1).toLocaleString("en")} more`}
          </span>
        </div>
      ))}
      {jobs.length > MAX_UPCOMING && (
        <div className="dim">
          and {(jobs.length - MAX_UPCOMING).toLocaleString("en")} more, which “tocsin database
          release --json” lists
        </div>
      )}
    </div>
  );
}

function Section({ title, names }: { title: string; names: string[] }) {
  if (names.length === 0) return null;
  return (
    <div>
      <b>{title}</b>
      <div className="wrap">{join(names)}</div>
    </div>
  );
}

function join(names: string[]): string {
  const more = names.length - MAX_SHOWN;
  const rest = more > 0 ? `, and ${more} more, which “tocsin database release --json” lists` : "";
  return names.slice(0, MAX_SHOWN).join(", ") + rest;
}

function nameOf({ namespace, name }: { namespace: string; name: string }): string {
  return ["", "*", DEFAULT_NAMESPACE].includes(namespace) ? name : `${namespace}/${name}`;
}
