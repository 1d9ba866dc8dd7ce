import {
  Combobox,
  Loader,
  Modal,
  TextInput,
  useCombobox,
  useMantineColorScheme,
} from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import {
  IconAlarm,
  IconArrowRight,
  IconHeartbeat,
  IconMoon,
  IconPlus,
  IconSearch,
  IconTag,
  IconWorld,
} from "@tabler/icons-react";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect, useState } from "react";
import { useNavigate } from "react-router";
import { messageOf } from "../api/problem";
import type { SearchHitOut } from "../api/schema";
import { routeOfHit, searchQuery } from "../api/search";
import { useSession } from "../api/session";
import { hrefOf } from "../lib/namespace";
import type { NavItem } from "../lib/nav";
import { setZone } from "../lib/prefs";
import { capitalize } from "../lib/text";
import { LOCAL_ZONE } from "../lib/time";

interface Command {
  id: string;
  label: string;
  detail?: string;
  keywords?: string;
  hint?: string;
  icon: ReactNode;
  run: () => void;
}

const MAX_TAGS = 3;

/** Ctrl-K: finds resources in all namespaces, pages and commands. */
export default function Palette({
  items,
  icons,
  onClose,
}: {
  items: readonly NavItem[];
  /** Icons by page path. */
  icons: Record<string, ReactNode>;
  onClose: () => void;
}) {
  const [query, setQuery] = useState("");
  const [debouncedQuery] = useDebouncedValue(query.trim(), 120);
  const navigate = useNavigate();
  const { refusal, namespace } = useSession();
  const { setColorScheme } = useMantineColorScheme();
  const combobox = useCombobox({ opened: true, onDropdownClose: onClose });
  const hits = useQuery({
    ...searchQuery(debouncedQuery),
    enabled: debouncedQuery !== "",
    placeholderData: keepPreviousData,
  });

  const go = (path: string) => () => void navigate(path);
  const commands: Command[] = [
    ...(refusal("define") === null
      ? [
          {
            id: "new",
            label: "New job",
            icon: <IconPlus size={16} aria-hidden="true" />,
            run: go("/jobs/new"),
          },
          {
            id: "new-monitor",
            label: "New monitor",
            icon: <IconPlus size={16} aria-hidden="true" />,
            run: go("/monitors/new"),
          },
          {
            id: "import",
            label: "Import a crontab or another scheduler",
            icon: <IconPlus size={16} aria-hidden="true" />,
            run: go("/start/import"),
          },
          {
            id: "start",
            label: "Get started",
            icon: <IconArrowRight size={16} aria-hidden="true" />,
            run: go("/start"),
          },
        ]
      : []),
    ...items.map((item) => ({
      id: item.path,
      label: `Go to ${item.label}`,
      detail: item.section === item.label ? undefined : item.section,
      hint: `g ${item.key}`,
      keywords: item.keywords,
      icon: <IconArrowRight size={16} aria-hidden="true" />,
      run: go(item.path),
    })),
    {
      id: "failing",
      label: "Show failing jobs",
      icon: <IconAlarm size={16} aria-hidden="true" />,
      run: go("/jobs?health=down"),
    },
    {
      id: "down",
      label: "Show monitors that are down",
      icon: <IconHeartbeat size={16} aria-hidden="true" />,
      run: go("/monitors?health=down"),
    },
    {
      id: "paused",
      label: "Show paused jobs",
      icon: <IconAlarm size={16} aria-hidden="true" />,
      run: go("/jobs?status=paused"),
    },
    {
      id: "failed",
      label: "Show failed runs",
      icon: <IconAlarm size={16} aria-hidden="true" />,
      run: go("/executions?state=failed"),
    },
    {
      id: "dark",
      label: "Theme: Dark",
      icon: <IconMoon size={16} aria-hidden="true" />,
      run: () => setColorScheme("dark"),
    },
    {
      id: "light",
      label: "Theme: Light",
      icon: <IconMoon size={16} aria-hidden="true" />,
      run: () => setColorScheme("light"),
    },
    {
      id: "utc",
      label: "Show times in UTC",
      icon: <IconWorld size={16} aria-hidden="true" />,
      run: () => setZone("UTC"),
    },
    {
      id: "local",
      label: `Show times in ${LOCAL_ZONE}`,
      icon: <IconWorld size={16} aria-hidden="true" />,
      run: () => setZone(LOCAL_ZONE),
    },
  ];
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const matchingCommands = commands.filter((command) =>
    words.every((word) =>
      `${command.label} ${command.detail ?? ""} ${command.keywords ?? ""}`
        .toLowerCase()
        .includes(word),
    ),
  );
  const results = (debouncedQuery && hits.data?.items) || [];
  const open = (route: string, targetNamespace: string) =>
    targetNamespace === namespace
      ? go(route)
      : () => window.location.assign(hrefOf(route, targetNamespace));
  const toCommand = (hit: SearchHitOut): Command => ({
    id: `hit ${results.indexOf(hit)}`,
    label: hit.kind === "incident" ? `Incident ${hit.name}` : hit.name,
    detail: hit.detail,
    hint: [capitalize(hit.kind), hit.namespace !== namespace && hit.namespace]
      .filter(Boolean)
      .join(" in "),
    icon: icons[`/${hit.kind}s`] ?? <IconArrowRight size={16} aria-hidden="true" />,
    run: open(routeOfHit(hit), hit.namespace),
  });
  const tagCommands = new Map<string, Command>();
  for (const { kind, tags, namespace: targetNamespace } of results) {
    for (const tag of tags.filter((name) =>
      name.toLowerCase().includes(debouncedQuery.toLowerCase()),
    )) {
      const id = `tag ${targetNamespace} ${kind} ${tag}`;
      tagCommands.set(id, {
        id,
        label: `${capitalize(kind)}s tagged ${tag}`,
        hint: targetNamespace === namespace ? "Tag" : `Tag in ${targetNamespace}`,
        icon: <IconTag size={16} aria-hidden="true" />,
        run: open(`/${kind}s?tag=${encodeURIComponent(tag)}`, targetNamespace),
      });
    }
  }
  const matchesName = (hit: SearchHitOut) =>
    words.every((word) => `${hit.kind} ${hit.name}`.toLowerCase().includes(word));
  const shown = [
    ...results.filter(matchesName).map(toCommand),
    ...matchingCommands,
    ...[...tagCommands.values()].slice(0, MAX_TAGS),
    ...results.filter((hit) => !matchesName(hit)).map(toCommand),
  ];
  const searching = query.trim() !== debouncedQuery || hits.isFetching;

  // biome-ignore lint/correctness/useExhaustiveDependencies: resets when the results change
  useEffect(() => {
    combobox.selectFirstOption();
  }, [query, hits.data]);

  return (
    <Modal
      opened
      onClose={onClose}
      withCloseButton={false}
      padding={0}
      size={560}
      yOffset="12vh"
      centered={false}
      title={<span className="sr-only">Search and commands</span>}
      styles={{ header: { position: "absolute", minHeight: 0, padding: 0 } }}
    >
      <Combobox
        store={combobox}
        withinPortal={false}
        onOptionSubmit={(id) => {
          onClose();
          shown.find((command) => command.id === id)?.run();
        }}
      >
        <Combobox.EventsTarget>
          <TextInput
            data-autofocus
            variant="unstyled"
            size="md"
            py={6}
            leftSectionWidth={46}
            aria-label="Search resources and commands"
            placeholder="Search by name, tag or id, or type a command"
            leftSection={<IconSearch size={17} aria-hidden="true" />}
            rightSection={hits.isFetching ? <Loader size={14} /> : null}
            value={query}
            onChange={(event) => setQuery(event.currentTarget.value)}
          />
        </Combobox.EventsTarget>
        <Combobox.Options
          mah={380}
          style={{ overflowY: "auto", borderTop: "1px solid var(--line)" }}
          p={6}
          aria-label="Results"
        >
          {shown.length === 0 && (
            <Combobox.Empty>
              {searching ? "Searching…" : hits.error ? messageOf(hits.error) : "No matches"}
            </Combobox.Empty>
          )}
          {shown.map((command) => (
            <Combobox.Option value={command.id} key={command.id}>
              <span style={{ display: "flex", alignItems: "center", gap: 10 }}>
                <span style={{ display: "flex", opacity: 0.75 }}>{command.icon}</span>
                <span className="command-text">
                  <span className="wrap">{command.label}</span>{" "}
                  <span className="cut">{command.detail}</span>
                </span>
                {command.hint && (
                  <span
                    className="wrap"
                    style={{
                      flex: "none",
                      maxWidth: "45%",
                      marginLeft: "auto",
                      fontSize: "0.75rem",
                      opacity: 0.8,
                    }}
                  >
                    {command.hint}
                  </span>
                )}
              </span>
            </Combobox.Option>
          ))}
        </Combobox.Options>
      </Combobox>
    </Modal>
  );
}
