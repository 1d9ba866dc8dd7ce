import { NativeSelect, Switch, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link, useParams } from "react-router";
import { channelsQuery } from "../alerts/queries";
import { TagsField } from "../components/KnownTags";
import { Loading } from "../components/Loading";
import { withCurrentValue } from "../editor/choices";
import { EditResource, FormPage, NameInput, Section } from "../forms";
import { DIGEST, NEW_DIGEST } from "../reliability/digest";

const ON_CALL_KINDS = ["pagerduty", "opsgenie"];
const FREQUENCIES = [
  { value: "week", label: "Weekly, on Monday" },
  { value: "month", label: "Monthly, on the 1st" },
];

export default function Digest() {
  const { ref } = useParams();
  const channels = useQuery(channelsQuery());
  if (!channels.data) return <Loading query={channels} />;
  const names = channels.data.items
    .filter((channel) => !ON_CALL_KINDS.includes(channel.kind))
    .map((channel) => channel.name);
  return (
    <EditResource resource={DIGEST} name={ref} blank={{ ...NEW_DIGEST, channel: names[0] ?? "" }}>
      {(editor) => (
        <FormPage editor={editor}>
          {names.length === 0 && (
            <Section plain>
              <div className="note warn">
                <div>
                  A digest needs a chat, email or webhook channel.{" "}
                  <Link className="link" to="/channels/new">
                    Create a channel
                  </Link>
                </div>
              </div>
            </Section>
          )}
          <Section>
            <NameInput editor={editor} required placeholder="weekly" />
            <TextInput
              label="Title"
              description="The heading of the message."
              placeholder="Reliability report"
              {...editor.input("title", 6)}
            />
            <NativeSelect
              label="Channel"
              description="On-call services cannot receive a digest."
              data={withCurrentValue(names, editor.form.channel)}
              {...editor.input("channel", 6)}
            />
            <NativeSelect
              label="Frequency"
              description="Sent at 08:00 UTC."
              data={FREQUENCIES}
              {...editor.input("every", 6)}
            />
            <TagsField
              selects
              label="Tags"
              description="Only jobs and monitors with all of these tags."
              acceptValueOnBlur
              {...editor.list("tags")}
            />
            <Switch label="Enabled" {...editor.toggle("enabled")} />
          </Section>
        </FormPage>
      )}
    </EditResource>
  );
}
