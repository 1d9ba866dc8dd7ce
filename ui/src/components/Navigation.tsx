import { Menu } from "@mantine/core";
import {
  IconActivity,
  IconAlarm,
  IconBell,
  IconBellOff,
  IconBook,
  IconBroadcast,
  IconCalendar,
  IconCertificate,
  IconChartBar,
  IconChecklist,
  IconChevronDown,
  IconFolders,
  IconGauge,
  IconHeartbeat,
  IconHistory,
  IconKey,
  IconLock,
  IconServer2,
  IconSettings,
  IconStack2,
  IconTerminal2,
  IconTimeline,
  IconUrgent,
  IconUsers,
} from "@tabler/icons-react";
import type { ReactNode } from "react";
import { Link, useLocation } from "react-router";
import { OpenIncidentCount } from "../alerts/OpenIncidentCount";
import { isCurrent, type NavItem, type SectionName, sectionsOf } from "../lib/nav";

export const PAGE_ICONS: Record<string, ReactNode> = {
  "/": <IconActivity size={16} stroke={1.75} aria-hidden="true" />,
  "/namespaces": <IconFolders size={16} stroke={1.75} aria-hidden="true" />,
  "/timeline": <IconTimeline size={16} stroke={1.75} aria-hidden="true" />,
  "/reliability": <IconChartBar size={16} stroke={1.75} aria-hidden="true" />,
  "/undone": <IconChecklist size={16} stroke={1.75} aria-hidden="true" />,
  "/jobs": <IconAlarm size={16} stroke={1.75} aria-hidden="true" />,
  "/executions": <IconHistory size={16} stroke={1.75} aria-hidden="true" />,
  "/monitors": <IconHeartbeat size={16} stroke={1.75} aria-hidden="true" />,
  "/incidents": <IconUrgent size={16} stroke={1.75} aria-hidden="true" />,
  "/channels": <IconBroadcast size={16} stroke={1.75} aria-hidden="true" />,
  "/rules": <IconBell size={16} stroke={1.75} aria-hidden="true" />,
  "/silences": <IconBellOff size={16} stroke={1.75} aria-hidden="true" />,
  "/calendars": <IconCalendar size={16} stroke={1.75} aria-hidden="true" />,
  "/pools": <IconStack2 size={16} stroke={1.75} aria-hidden="true" />,
  "/runners": <IconTerminal2 size={16} stroke={1.75} aria-hidden="true" />,
  "/cluster": <IconServer2 size={16} stroke={1.75} aria-hidden="true" />,
  "/people": <IconUsers size={16} stroke={1.75} aria-hidden="true" />,
  "/keys": <IconKey size={16} stroke={1.75} aria-hidden="true" />,
  "/credentials": <IconCertificate size={16} stroke={1.75} aria-hidden="true" />,
  "/secrets": <IconLock size={16} stroke={1.75} aria-hidden="true" />,
  "/limits": <IconGauge size={16} stroke={1.75} aria-hidden="true" />,
  "/audit": <IconBook size={16} stroke={1.75} aria-hidden="true" />,
};

/** The other sections have the icon of their first page. */
const SECTION_ICONS: Partial<Record<SectionName, ReactNode>> = {
  Alerting: <IconBell size={16} stroke={1.75} aria-hidden="true" />,
  Settings: <IconSettings size={16} stroke={1.75} aria-hidden="true" />,
};

/** One link for each section. */
export function MainMenu({ items }: { items: readonly NavItem[] }) {
  const { pathname } = useLocation();
  return (
    <nav aria-label="Pages" className="main-menu">
      {sectionsOf(items).map((section) => (
        <Link
          key={section.name}
          to={section.path}
          aria-current={section.items.some((item) => isCurrent(item, pathname)) || undefined}
          className="nav-link"
        >
          {SECTION_ICONS[section.name] ?? PAGE_ICONS[section.path]}
          {section.name}
          {section.name === "Incidents" && <OpenIncidentCount />}
        </Link>
      ))}
    </nav>
  );
}

/** A job has tabs of its own, and the first steps have their own order. */
const WITHOUT_TABS = /^\/(jobs\/.|start)/;

/** The pages of the current section, if it has several. */
export function SectionTabs({ items }: { items: readonly NavItem[] }) {
  const { pathname } = useLocation();
  const current = items.find((item) => isCurrent(item, pathname));
  const tabs = items.filter((item) => item.section === current?.section);
  if (!current || tabs.length < 2 || WITHOUT_TABS.test(pathname)) return null;
  const rare = tabs.filter((item) => item.isRare && item !== current);
  return (
    <nav aria-label={`In ${current.section}`} className="section-tabs">
      {tabs
        .filter((item) => !rare.includes(item))
        .map((item) => (
          <Link key={item.path} to={item.path} aria-current={item === current ? "page" : undefined}>
            {item.label}
          </Link>
        ))}
      {rare.length > 0 && (
        <Menu position="bottom-start">
          <Menu.Target>
            <button type="button" aria-label="More pages">
              More <IconChevronDown size={14} aria-hidden="true" />
            </button>
          </Menu.Target>
          <Menu.Dropdown>
            {rare.map(({ path, label }) => (
              <Menu.Item key={path} component={Link} to={path} leftSection={PAGE_ICONS[path]}>
                {label}
              </Menu.Item>
            ))}
          </Menu.Dropdown>
        </Menu>
      )}
    </nav>
  );
}
