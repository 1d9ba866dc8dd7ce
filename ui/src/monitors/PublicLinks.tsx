import { useState } from "react";
import { useSession } from "../api/session";
import { BASE } from "../lib/base";

/** A row of a monitor's settings: its badge and the status page, if its namespace is public. */
export function PublicLinks({ name }: { name: string }) {
  const { namespace } = useSession();
  // The server does not list its public namespaces, but only those have badges.
  const [isPublic, setPublic] = useState(false);
  const badge = `${BASE}/badge/${namespace}/${name}.svg`;
  if (!isPublic) {
    return (
      <dd hidden>
        <img src={badge} alt="" onLoad={() => setPublic(true)} />
      </dd>
    );
  }
  return (
    <>
      <dt>Public</dt>
      <dd>
        <a className="link" href={badge} target="_blank" rel="noreferrer">
          Badge
        </a>
        {" · "}
        <a className="link" href={`${BASE}/status/${namespace}`} target="_blank" rel="noreferrer">
          Status page
        </a>
      </dd>
    </>
  );
}
