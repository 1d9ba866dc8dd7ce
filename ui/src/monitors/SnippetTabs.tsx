import { useState } from "react";
import type { MonitorOut } from "../api/schema";
import { useConnection } from "../api/session";
import { Code } from "../components/Code";
import { Panel } from "../components/Panel";
import { Segments } from "../components/Segments";
import { crontabOf, snippetsFor } from "./snippets";

/** Copyable code that reports to the monitor, for several platforms. */
export function SnippetTabs({ monitor }: { monitor: MonitorOut }) {
  const { origin, namespace } = useConnection();
  const snippets = snippetsFor({
    name: monitor.name,
    ping: monitor.ping_url,
    cron: crontabOf(monitor.schedule),
    timezone: monitor.schedule?.timezone ?? "Etc/UTC",
    origin,
    namespace,
    needsOutput: [monitor.expect, monitor.success_keywords, monitor.failure_keywords].some(
      (list) => list.length > 0,
    ),
  });
  const [label, setLabel] = useState(snippets[0]?.label ?? "");
  const selected = snippets.find((snippet) => snippet.label === label);
  if (!selected) return null;
  const first = monitor.last_report_at === null;
  return (
    <Panel title={first ? "Send your first ping" : "Integration"}>
      {first && (
        <p className="dim" style={{ margin: "0 0 10px" }}>
          Add a snippet to your program and replace the example command. This page updates when the
          first ping arrives.
        </p>
      )}
      {monitor.ping_url === null && (
        <p className="tone-warn" style={{ margin: "0 0 10px" }}>
          The ping URL is hidden because you do not have the ping permission.
        </p>
      )}
      <div className="snippets">
        <Segments
          label="Platform"
          data={snippets.map((snippet) => snippet.label)}
          value={label}
          onChange={setLabel}
        />
      </div>
      <p className="dim" style={{ margin: "8px 0 6px" }}>
        {selected.hint}
      </p>
      <Code wrap text={selected.text} label={`For ${selected.label}`} maxHeight={460} />
      {monitor.ping_url && (
        <dl className="facts" style={{ marginTop: 12 }}>
          <dt>Ping URL</dt>
          <dd>
            <Code wrap text={monitor.ping_url} label="Ping URL" />
          </dd>
          <dt>Usage</dt>
          <dd>
            A {monitor.post_only ? "POST" : "GET or POST"} request reports a success. Append{" "}
            <code>/start</code>, <code>/fail</code>, <code>/log</code> or an exit status for other
            events. The request body is stored as output.
          </dd>
        </dl>
      )}
    </Panel>
  );
}
