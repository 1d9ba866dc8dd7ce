import { NativeSelect, Switch, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link, useParams } from "react-router";
import { BOARD, BOARD_DAYS, newBoard } from "../alerts/boards";
import { channelsQuery } from "../alerts/queries";
import { TagsField } from "../components/KnownTags";
import { Loading } from "../components/Loading";
import { Panel } from "../components/Panel";
import { withCurrentValue } from "../editor/choices";
import { ZoneSelect } from "../editor/ZoneSelect";
import { Chips, DurationInput, EditResource, FormPage, NameInput, Section } from "../forms";
import { errorsAt } from "../lib/fields";
import { useZone } from "../lib/prefs";
import { capitalize } from "../lib/text";

export default function Board() {
  const { ref } = useParams();
  const zone = useZone();
  const channels = useQuery(channelsQuery());
  if (!channels.data) return <Loading query={channels} />;
  const slack = channels.data.items
    .filter((channel) => channel.kind === "slack")
    .map((channel) => channel.name);
  return (
    <EditResource resource={BOARD} name={ref} blank={newBoard(slack[0] ?? "", zone)}>
      {(editor) => (
        <FormPage editor={editor} aside={<About />}>
          {slack.length === 0 && (
            <Section plain>
              <div className="note warn">
                <div>
                  A board needs a Slack channel with a bot token.{" "}
                  <Link to="/channels/new?kind=slack" style={{ textDecoration: "underline" }}>
                    Create a Slack channel
                  </Link>
                </div>
              </div>
            </Section>
          )}
          <Section>
            <NameInput editor={editor} required placeholder="nightly" />
            <TextInput
              label="Title"
              description="The heading in Slack. Defaults to the name."
              {...editor.input("title")}
            />
            <NativeSelect
              label="Channel"
              description="Incoming webhooks do not support boards."
              data={withCurrentValue(slack, editor.form.channel)}
              {...editor.input("channel")}
            />
            <TagsField
              selects
              kind="monitor"
              label="Monitor tags"
              description="Leave empty to show all monitors."
              acceptValueOnBlur
              {...editor.list("tags")}
            />
            <Switch label="Enabled" {...editor.toggle("enabled")} />
          </Section>
          <Section title="Schedule">
            <TextInput
              label="Window"
              description="May cross midnight."
              placeholder="00:00-24:00"
              {...editor.input("window", 4)}
            />
            <ZoneSelect
              span={4}
              description="Applies to the window and days."
              value={editor.form.timezone}
              error={errorsAt(editor.errors, "timezone")}
              onChange={(timezone) => editor.set({ timezone })}
            />
            <DurationInput
              label="Refresh interval"
              description="At least 5m."
              placeholder="1h"
              {...editor.input("every", 4)}
            />
            <Chips
              label="Days"
              required
              options={BOARD_DAYS.map((day) => [day, capitalize(day)] as const)}
              value={editor.form.days}
              onChange={(days) => editor.set({ days })}
            />
          </Section>
        </FormPage>
      )}
    </EditResource>
  );
}

function About() {
  return (
    <Panel title="How boards work">
      <span className="dim">
        When the window opens, Tocsin posts a table of monitors to Slack. It updates the message as
        they change, and adds a summary when the window closes.
      </span>
    </Panel>
  );
}
