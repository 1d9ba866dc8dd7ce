import { Menu } from "@mantine/core";
import { IconLock, IconLogout, IconShieldLock, IconUserCircle } from "@tabler/icons-react";
import { useSession } from "../api/session";
import { SIGN_IN_PATH } from "../lib/base";
import { SECOND_FACTOR_HASH } from "../signIn/useSecondFactorPage";

/** Who is signed in, and what they can change about that. */
export function AccountMenu({ openPassword }: { openPassword: () => void }) {
  const session = useSession();
  if (session.auth !== "on") return null;
  const who = `${session.keyName ?? "key"} · ${session.role}`;
  return (
    <Menu position="top-start" width={220}>
      <Menu.Target>
        <button type="button" className="side-button" aria-label={`Account: ${who}`}>
          <IconUserCircle size={16} stroke={1.75} aria-hidden="true" />
          <span className="cut">{who}</span>
        </button>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Label className="wrap">{who}</Menu.Label>
        {session.account && (
          <>
            <Menu.Item
              leftSection={<IconLock size={15} aria-hidden="true" />}
              onClick={openPassword}
            >
              Change password
            </Menu.Item>
            <Menu.Item
              leftSection={<IconShieldLock size={15} aria-hidden="true" />}
              onClick={() => location.assign(SIGN_IN_PATH + SECOND_FACTOR_HASH)}
            >
              Second factor
            </Menu.Item>
          </>
        )}
        <Menu.Item
          leftSection={<IconLogout size={15} aria-hidden="true" />}
          onClick={() => void session.signOut()}
        >
          Sign out
        </Menu.Item>
      </Menu.Dropdown>
    </Menu>
  );
}
