import { Checkbox, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import type { HeldCredentialOut, HeldCredentialsOut } from "../api/schema";
import { DEFAULT_NAMESPACE } from "../lib/namespace";
import { count } from "../lib/text";

function nameOf({ kind, name, namespace }: HeldCredentialOut): string {
  const where = namespace === DEFAULT_NAMESPACE ? "" : ` [${namespace}]`;
  return `${kind.replace("_url", " URL").replace("_", " ")} ${name}${where}`;
}

/** Lists what a person holds beyond their remaining roles, and offers to revoke it. */
export function HeldCredentials({
  credentials: { held, unknown, elsewhere, consider },
  revoke,
  onChange,
}: {
  credentials: HeldCredentialsOut;
  revoke: boolean;
  onChange: (revoke: boolean) => void;
}) {
  return (
    <>
      {held.length > 0 && (
        <>
          <Checkbox
            label={`Also revoke ${count(held.length, "credential")} that they were shown`}
            checked={revoke}
            onChange={(event) => onChange(event.currentTarget.checked)}
          />
          {held.map((credential) => (
            <div key={nameOf(credential)} className="wrap">
              <b>{nameOf(credential)}</b>
              <div className="dim">
                {credential.kind === "link" ? "Note" : "If revoked"}: {credential.effect}.
              </div>
            </div>
          ))}
        </>
      )}
      {unknown.length > 0 && (
        <Text size="sm" className="wrap">
          It is unknown who has these: {unknown.map(nameOf).join(", ")}.
        </Text>
      )}
      {elsewhere > 0 && (
        <Text size="sm">
          They hold {count(elsewhere, "credential")} in other namespaces, whose admins will be
          notified.
        </Text>
      )}
      {consider.length > 0 && <Text size="sm">Also consider {consider.join(", ")}.</Text>}
    </>
  );
}

/** Confirms a removal, and names what still works. */
export function notifyOfRemoval(name: string, { held }: HeldCredentialsOut) {
  notifications.show({
    title: `${name} removed`,
    message: held.length > 0 && `These stay valid: ${held.map(nameOf).join(", ")}.`,
    autoClose: held.length > 0 ? false : undefined,
  });
}
