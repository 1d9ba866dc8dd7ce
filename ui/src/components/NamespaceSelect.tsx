import { Select } from "@mantine/core";
import { IconFolder } from "@tabler/icons-react";
import { useLocation } from "react-router";
import { useSession } from "../api/session";
import { DEFAULT_NAMESPACE, switchNamespace } from "../lib/namespace";
import { SEARCHABLE } from "./SearchSelect";

/** Shows the namespace and switches to the same section of another. Hidden if only `default` exists. */
export function NamespaceSelect() {
  const { namespace, namespaces } = useSession();
  const { pathname } = useLocation();
  const icon = <IconFolder size={16} stroke={1.75} aria-hidden="true" />;
  if (namespaces.length === 1) {
    return namespace === DEFAULT_NAMESPACE ? null : (
      <div className="namespace only" data-tip="Namespace">
        {icon} <span className="wrap">{namespace}</span>
      </div>
    );
  }
  const section = pathname === "/namespaces" ? "/" : `/${pathname.split("/")[1]}`;
  return (
    <Select
      className="namespace"
      aria-label="Namespace"
      leftSection={icon}
      data={[...namespaces]}
      value={namespace}
      onChange={(value) => value && value !== namespace && switchNamespace(value, section)}
      allowDeselect={false}
      title={namespace}
      comboboxProps={{ width: 260, position: "bottom-start" }}
      {...(namespaces.length > 10 && SEARCHABLE)}
    />
  );
}
