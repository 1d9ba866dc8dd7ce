import {
  ActionIcon,
  Button,
  Drawer,
  Menu,
  Select,
  useComputedColorScheme,
  useMantineColorScheme,
} from "@mantine/core";
import { useDisclosure, useMediaQuery } from "@mantine/hooks";
import {
  IconClock,
  IconDeviceDesktop,
  IconKeyboard,
  IconMenu2,
  IconMoon,
  IconPlugConnectedX,
  IconSearch,
  IconSun,
  IconWorld,
} from "@tabler/icons-react";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { lazy, Suspense, useEffect, useRef, useState } from "react";
import { Outlet, useLocation } from "react-router";
import { openIncidentsQuery } from "../alerts/queries";
import { useLiveState } from "../api/liveContext";
import { isLongSearch } from "../api/pages";
import { features, serverVersion, useSession } from "../api/session";
import { BASE } from "../lib/base";
import { ALL_NAMESPACES, type NavItem, navFor } from "../lib/nav";
import { allZones, setZone, useZone } from "../lib/prefs";
import { clockTime, LOCAL_ZONE } from "../lib/time";
import { HeldBanner } from "../restore/HeldBanner";
import { runnersQuery } from "../runners/query";
import { AccountMenu } from "./AccountMenu";
import { Logo } from "./Logo";
import { ManualLink } from "./ManualLink";
import { MissingNamespace } from "./MissingNamespace";
import { NamespaceSelect } from "./NamespaceSelect";
import { MainMenu, PAGE_ICONS, SectionTabs } from "./Navigation";
import { PageScroll } from "./PageScroll";
import { SEARCHABLE } from "./SearchSelect";
import { useShortcuts } from "./shortcuts";
import { Tooltips } from "./Tooltips";

const PasswordDialog = lazy(() => import("../people/PasswordDialog"));
const Palette = lazy(() => import("./Palette"));
const ShortcutHelp = lazy(() => import("./ShortcutHelp"));

export function Shell() {
  const session = useSession();
  const runners = useQuery({
    ...runnersQuery,
    enabled: features.has("runners") && session.tags !== null,
    refetchInterval: 60_000,
  });
  const items = navFor(features, session.refusal, Boolean(runners.data?.items.length));
  if (session.namespaces.length > 1 && session.tags === null) items.unshift(ALL_NAMESPACES);
  const [menu, { open, close }] = useDisclosure();
  const [palette, setPalette] = useState(false);
  const [password, setPassword] = useState(false);
  const [help, setHelp] = useState(false);
  const { pathname } = useLocation();
  const client = useQueryClient();
  const phone = useMediaQuery("(max-width: 760px)", false, { getInitialValueInEffect: false });
  useShortcuts({
    items,
    openPalette: () => setPalette(true),
    openHelp: () => setHelp(true),
    refresh: () => {
      void client.invalidateQueries();
      void client.resetQueries({ predicate: (query) => isLongSearch(query.state.data) });
    },
  });
  useFaviconStatus();

  // biome-ignore lint/correctness/useExhaustiveDependencies: the menu closes when the page changes
  useEffect(close, [pathname]);

  const sidebar = (
    <SidebarContent
      items={items}
      openHelp={() => setHelp(true)}
      openPassword={() => {
        close();
        setPassword(true);
      }}
    />
  );
  return (
    <>
      <a className="skip-link" href="#content">
        Skip to content
      </a>
      <div className="frame">
        <header className="topbar">
          <ActionIcon variant="subtle" color="gray" onClick={open} aria-label="Open the menu">
            <IconMenu2 size={19} aria-hidden="true" />
          </ActionIcon>
          <span className="brand">
            <Logo size={20} /> <span className="brand-name">Tocsin</span>
          </span>
          {phone && <NamespaceSelect />}
          <span className="grow" />
          <LiveDot />
          <ActionIcon
            variant="subtle"
            color="gray"
            onClick={() => setPalette(true)}
            aria-label="Search and commands"
          >
            <IconSearch size={18} aria-hidden="true" />
          </ActionIcon>
        </header>
        <aside className="side" aria-label="Sidebar">
          <div className="brand">
            <Logo /> Tocsin
            <button type="button" className="side-button" onClick={() => setPalette(true)}>
              <span className="sr-only">Search</span>
              <IconSearch size={16} stroke={1.75} aria-hidden="true" /> <kbd>Ctrl K</kbd>
            </button>
          </div>
          {!phone && <NamespaceSelect />}
          {sidebar}
        </aside>
        <div className="grow">
          <SectionTabs items={items} />
          <main className="main" id="content" tabIndex={-1}>
            <ConnectionBanner />
            <HeldBanner />
            <MissingNamespace />
            <div className="main-inner">
              <Suspense fallback={null}>
                <Outlet />
              </Suspense>
            </div>
            <Tooltips />
          </main>
        </div>
      </div>
      <Drawer opened={menu} onClose={close} size={250} title="Tocsin" padding="sm">
        {sidebar}
      </Drawer>
      <Suspense fallback={null}>
        {palette && <Palette items={items} icons={PAGE_ICONS} onClose={() => setPalette(false)} />}
        {password && session.account && (
          <PasswordDialog email={session.account} onClose={() => setPassword(false)} />
        )}
        {help && <ShortcutHelp items={items} onClose={() => setHelp(false)} />}
      </Suspense>
      <Announcer />
      <PageScroll />
    </>
  );
}

function SidebarContent({
  items,
  openHelp,
  openPassword,
}: {
  items: readonly NavItem[];
  openHelp: () => void;
  openPassword: () => void;
}) {
  return (
    <>
      <MainMenu items={items} />
      <div className="side-foot">
        <ManualLink />
        <div className="side-row">
          <LiveLine />
          <a className="side-button" href={`${BASE}/api/docs`} target="_blank" rel="noreferrer">
            API <span className="dim num">{serverVersion}</span>
          </a>
        </div>
        <div className="side-row">
          <ZoneMenu />
          <ThemeButton />
          <button
            type="button"
            className="side-button"
            aria-label="Shortcuts"
            data-tip="Keyboard shortcuts (?)"
            onClick={openHelp}
          >
            <IconKeyboard size={16} stroke={1.75} aria-hidden="true" />
          </button>
        </div>
        <AccountMenu openPassword={openPassword} />
      </div>
    </>
  );
}

const LIVE_LABELS = {
  live: ["good", "Live"],
  connecting: ["quiet", "Connecting"],
  lost: ["bad", "Offline"],
  suspended: ["quiet", "Idle"],
} as const;

function LiveDot() {
  const { state } = useLiveState();
  const [tone, label] = LIVE_LABELS[state];
  return (
    <span className={`state tone-${tone}`} role="status">
      <svg width="9" height="9" aria-hidden="true">
        {state === "live" ? (
          <circle cx="4.5" cy="4.5" r="4" fill="currentColor" />
        ) : (
          <circle cx="4.5" cy="4.5" r="3.3" fill="none" stroke="currentColor" strokeWidth="1.6" />
        )}
      </svg>
      {label}
    </span>
  );
}

function LiveLine() {
  return (
    <div className="side-live" data-testid="live">
      <LiveDot />
    </div>
  );
}

/** Warns that the connection is lost, and shows when the page was last up to date. */
function ConnectionBanner() {
  const { state, completeUntil, retryNow } = useLiveState();
  const zone = useZone();
  if (state !== "lost") return null;
  return (
    <div className="banner" role="alert">
      <IconPlugConnectedX size={17} aria-hidden="true" />
      <span>
        Connection lost. Last updated at{" "}
        <span className="num">{clockTime(completeUntil, zone)}</span>.
      </span>
      <Button size="compact-xs" variant="default" onClick={retryNow}>
        Reconnect
      </Button>
    </div>
  );
}

function ZoneMenu() {
  const zone = useZone();
  const choices = [...new Set([LOCAL_ZONE, "UTC", zone])];
  return (
    <Menu position="right-end" width={250} trapFocus={false}>
      <Menu.Target>
        <button type="button" className="side-button">
          <IconWorld size={16} stroke={1.75} aria-hidden="true" />
          <span className="cut">{zone}</span>
        </button>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Label>Show times in</Menu.Label>
        {choices.map((name) => (
          <Menu.Item
            key={name}
            leftSection={<IconClock size={15} aria-hidden="true" />}
            onClick={() => setZone(name)}
            aria-current={name === zone}
            fw={name === zone ? 600 : undefined}
          >
            {name} {name === LOCAL_ZONE && <span className="dim">(this device)</span>}
          </Menu.Item>
        ))}
        <Menu.Divider />
        <Select
          m={6}
          aria-label="Other time zone"
          placeholder="Other time zone"
          {...SEARCHABLE}
          limit={50}
          data={allZones()}
          value={null}
          comboboxProps={{ withinPortal: false }}
          onChange={(value) => value && setZone(value)}
        />
      </Menu.Dropdown>
    </Menu>
  );
}

function ThemeButton() {
  const { colorScheme, setColorScheme } = useMantineColorScheme();
  const computed = useComputedColorScheme("light");
  const next = colorScheme === "auto" ? "light" : colorScheme === "light" ? "dark" : "auto";
  const icon =
    colorScheme === "auto" ? (
      <IconDeviceDesktop size={16} stroke={1.75} aria-hidden="true" />
    ) : computed === "dark" ? (
      <IconMoon size={16} stroke={1.75} aria-hidden="true" />
    ) : (
      <IconSun size={16} stroke={1.75} aria-hidden="true" />
    );
  const name = { auto: "System", light: "Light", dark: "Dark" }[colorScheme];
  return (
    <button
      type="button"
      className="side-button"
      onClick={() => setColorScheme(next)}
      aria-label={`Theme: ${name}. Switch to ${next === "auto" ? "system" : next}`}
      data-tip={`Theme: ${name}`}
    >
      {icon}
    </button>
  );
}

/**
 * Announces each new page's title to screen readers. If the focused element disappeared with the
 * previous page, moves the focus to the main content.
 */
function Announcer() {
  const { pathname } = useLocation();
  const [announcement, setAnnouncement] = useState("");
  const initialPath = useRef(pathname);
  useEffect(() => {
    if (initialPath.current === pathname) return;
    initialPath.current = "";
    if (document.activeElement === document.body) {
      document.getElementById("content")?.focus({ preventScroll: true });
    }
    const timer = setTimeout(() => setAnnouncement(document.title), 400);
    return () => clearTimeout(timer);
  }, [pathname]);
  return (
    <div role="status" className="sr-only" data-testid="announcer">
      {announcement}
    </div>
  );
}

/** Turns the tab's icon red while the namespace has an unacknowledged incident, or is unreachable. */
function useFaviconStatus(): void {
  const { data, isError } = useQuery({
    ...openIncidentsQuery(),
    refetchInterval: 15_000,
    refetchIntervalInBackground: true,
    retry: false,
  });
  const bad = isError || data?.items.some((incident) => incident.acknowledged_until === null);
  useEffect(() => {
    const link = document.querySelector<HTMLLinkElement>('link[rel="icon"]');
    if (link) link.href = `${BASE}/${bad ? "favicon-bad" : "favicon"}.svg`;
  }, [bad]);
}
